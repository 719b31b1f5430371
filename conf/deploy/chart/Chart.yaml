apiVersion: v2
name: dynomite
description: A replicated Redis or Memcached, in one region or several
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.30.0-0"
