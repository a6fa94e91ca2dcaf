apiVersion: v2
name: ftqueue
description: A replicated queue for jobs that must not get lost when a machine dies
type: application
version: 0.7.0
appVersion: "0.7.0"
# From 1.28 on, a pod of a StatefulSet has its number as a label.
kubeVersion: ">=1.28.0-0"
