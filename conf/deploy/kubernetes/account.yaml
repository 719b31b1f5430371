# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
# A pod that stops reads its StatefulSet and namespace, to tell a restart from its removal. It may do nothing else.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: dynomite-db
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: dynomite-db
rules:
  - apiGroups: [apps]
    resources: [statefulsets, statefulsets/scale]
    resourceNames: [dynomite-db]
    verbs: [get]
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: dynomite-db
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: dynomite-db }
subjects:
  - { kind: ServiceAccount, name: dynomite-db }
