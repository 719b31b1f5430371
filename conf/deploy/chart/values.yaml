# One release is one region. docs/operate/kubernetes.md has examples.

image:
  # Your build of the Dockerfile.
  repository: registry.invalid/dynomite
  # By default, the chart's version.
  tag: ""
  pullSecrets: []

# An existing Secret with the keys secret, password and token; by default, the one with the release's name. All regions
# need the same secret.
existingSecret: ""

# The nodes of this region. Each key has three replicas, so grow in threes. A small successor can have one.
replicas: 3
# Values of topology.kubernetes.io/zone. Each zone becomes a rack, with one replica of every key. Needs Kubernetes 1.35.
zones: []
# false lets pods share a machine, to try the cluster on fewer than it needs.
onePodPerMachine: true
nodeSelector: {}
tolerations: []

# The memory is also the limit, which data_store_maxmemory follows.
cpu: 500m
memory: 2Gi
storage: 10Gi
storageClass: ""

# Options of the nodes, such as {data_store: memcached}: see docs/reference/options.md.
options: {}

# The name of this region's datacenter. It, and domain, can't be changed in a running cluster.
region: ""
# The nodes of all regions reach a pod at POD.DOMAIN. By default, only those in its namespace do.
domain: ""
# Nodes of another region, or their domain. Only the first region, which founds the cluster, has none.
join: []
# The sources of the other regions' connections, as in a NetworkPolicy: [{ipBlock: {cidr: 10.0.0.0/8}}].
peersFrom: []
# The prefixes of the keys that every region reads and writes itself, as in dynomite merge.
merge: []
# The arguments of dynomite home, such as ["--all eu --then us,ap"]. They run at the installation, and when you change
# them. They need the regions that they name, so give them to the last release.
homes: []

tls:
  # An issuer of cert-manager, such as {kind: ClusterIssuer, name: internal}. Clients then need TLS.
  issuerRef: {}
  # Further names for the certificate.
  dnsNames: []

monitoring:
  # The namespace of Prometheus, which may reach the stats port.
  namespace: monitoring
  # These two need the Prometheus Operator.
  serviceMonitor: false
  alerts: false
  # The labels by which your Prometheus selects them.
  labels: {}
  # Where you publish docs/operate/alerts.md. Each alert links to its section.
  runbookUrl: ""

backup:
  # Backups to a volume, which keeps the last three.
  nightly: false
  schedule: "0 3 * * *"
  storage: 10Gi
  # A continuous backup. It needs the Secret RELEASE-archive: see docs/operate/continuous-backup.md.
  continuous: false
  retain: 7d
  # Further flags, such as --recipient=age1...
  flags: []
  # A service account that has credentials for the bucket.
  serviceAccountName: ""
  # Restores the newest nightly backup. Set it for helm template --show-only templates/restore-job.yaml.
  restore: false
