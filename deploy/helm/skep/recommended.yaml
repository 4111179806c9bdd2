# The values for a new cluster. They are not the defaults, because they would change the volumes
# and access of an existing release. values.yaml explains them.
volumes:
  key: { size: 1Gi, class: "" }
networkPolicy: { enabled: true }
