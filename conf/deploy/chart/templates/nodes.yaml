{{- if and .Values.zones (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "zones needs Kubernetes 1.35, which tells a pod its zone" }}
{{- end }}
{{- if and .Values.zones (mod .Values.replicas (len .Values.zones)) }}
{{- fail "expected replicas to be a multiple of the number of zones" }}
{{- end }}
{{- if and .Values.join (not (and .Values.region .Values.domain)) }}
{{- fail "join needs region and domain" }}
{{- end }}
{{- $join := .Values.join }}
{{- range until (min 3 .Values.replicas | int) }}
{{- $join = append $join (printf "%s-%d.%s" $.Release.Name . (include "domain" $)) }}
{{- end }}
# The first three pods become three racks; additional pods take a share of the keys. Needs Kubernetes 1.30 or newer,
# and the Secret {{ include "secret" . }} with the keys secret, password and token: see docs/operate/kubernetes.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: { app.kubernetes.io/name: {{ .Release.Name }} }
spec:
  serviceName: {{ .Release.Name }}-nodes
  # At least 3. Change it here, or a later kubectl apply undoes kubectl scale.
  replicas: {{ .Values.replicas }}
  # A pod is ready only with a majority, so all must start together. A rollout still replaces one at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ .Release.Name }} }
    spec:
      serviceAccountName: {{ .Release.Name }}
      {{- include "placed" (list . 6) }}
      # Time for a pod to hand over its keys on scale-down, or otherwise to wait until it is safe to stop.
      terminationGracePeriodSeconds: 3600
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
        # Drops a vanished client after 10 minutes, as Redis does.
        sysctls:
          - { name: net.ipv4.tcp_keepalive_time, value: "300" }
          - { name: net.ipv4.tcp_keepalive_intvl, value: "100" }
          - { name: net.ipv4.tcp_keepalive_probes, value: "3" }
      {{- if or .Values.zones .Values.onePodPerMachine }}
      affinity:
      {{- end }}
      {{- with .Values.zones }}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{ key: topology.kubernetes.io/zone, operator: In, values: {{ toJson . }} }]
      {{- end }}
      {{- if .Values.onePodPerMachine }}
        podAntiAffinity:
          # No machine has two replicas of a key. Remove this to try the cluster on fewer machines.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          {{- with .Values.zones }}
          whenUnsatisfiable: DoNotSchedule
          minDomains: {{ len . }}
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
      containers:
        - name: dynomite
          image: {{ include "image" . }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # Cluster and Sentinel clients get this name, which also resolves in other namespaces.
            - name: DYNOMITE_CONF_ANNOUNCED_LISTEN
              value: $(POD_NAME).{{ .Release.Name }}-nodes.$(POD_NAMESPACE).svc:8102
            # The name of the member. Don't change it in a running cluster.
            - name: DYNOMITE_CONF_HOST
              value: $(POD_NAME).{{ include "domain" . }}
            # Commands in the container find the current token next to this file.
            - name: DYNOMITE_CONF_SERVERS
              value: embedded:/var/lib/dynomite/node.db
            - name: DYNOMITE_CONF_JOIN
              value: {{ join "," $join }}
            # Cluster clients start at the port 18102.
            - name: DYNOMITE_CONF_STANDALONE_PORT
              value: "true"
            - name: DYNOMITE_CONF_SECRET
              valueFrom: { secretKeyRef: { name: {{ include "secret" . }}, key: secret } }
            - name: DYNOMITE_CONF_REQUIREPASS
              valueFrom: { secretKeyRef: { name: {{ include "secret" . }}, key: password } }
            - name: DYNOMITE_CONF_ADMIN_TOKEN
              valueFrom: { secretKeyRef: { name: {{ include "secret" . }}, key: token } }
            {{- with .Values.region }}
            - { name: DYNOMITE_CONF_DATACENTER, value: {{ quote . }} }
            {{- end }}
            {{- if .Values.zones }}
            - name: DYNOMITE_CONF_RACK
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- end }}
            {{- with .Values.merge }}
            - { name: DYNOMITE_CONF_MERGE, value: {{ join "," . | quote }} }
            {{- end }}
            {{- if .Values.tls.issuerRef }}
            - { name: DYNOMITE_CONF_LISTEN_TLS, value: "[::]:8443" }
            - { name: DYNOMITE_CONF_TLS_CERT_FILE, value: /tls/tls.crt }
            - { name: DYNOMITE_CONF_TLS_KEY_FILE, value: /tls/tls.key }
            {{- end }}
            {{- range $name, $value := .Values.options }}
            - { name: DYNOMITE_CONF_{{ upper $name }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }} }
            {{- end }}
          ports:
            {{- if .Values.tls.issuerRef }}
            - { name: clients-tls, containerPort: 8443 }
            - { name: cluster-tls, containerPort: 18443 }
            {{- end }}
            - { name: clients, containerPort: 8102 }
            - { name: cluster, containerPort: 18102 }
            - { name: peers, containerPort: 8101 }
            - { name: stats, containerPort: 22222 }
          # A pod responds only after it has loaded its data file.
          startupProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 90
          readinessProbe:
            httpGet: { path: /readyz, port: stats }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            preStop:
              exec: { command: [/usr/local/bin/dynomite, remove, --if-scaled-down, --timeout=30000] }
          # data_store_maxmemory follows this limit.
          resources:
            requests: { cpu: {{ .Values.cpu }}, memory: {{ .Values.memory }} }
            limits: { memory: {{ .Values.memory }} }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/dynomite }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.tls.issuerRef }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
      volumes:
        {{- if .Values.tls.issuerRef }}
        - { name: tls, secret: { secretName: {{ .Release.Name }}-tls } }
        {{- end }}
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage }} }
