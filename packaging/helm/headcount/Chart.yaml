apiVersion: v2
name: headcount
description: A Redis-compatible server for counting, as a cluster in which every node accepts writes
type: application
version: 0.6.0
appVersion: 0.6.0
