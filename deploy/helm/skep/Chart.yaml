apiVersion: v2
name: skep
description: A clustered file store with workspaces, sharing and versions
type: application
version: 0.5.0
appVersion: "0.5.0"
