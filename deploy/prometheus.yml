# Scrapes a mesh that was started with "cotal up --http 9464 --manager-http 9465" (docs/running.md#alerts).
# The rules rely on the names of the jobs, and on the labels "space" and "role".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: plane3-delivery
    static_configs:
      - { targets: ["127.0.0.1:9464"], labels: { space: main } }
      # - { targets: ['standby:9464'], labels: { space: main, role: standby } }

  - job_name: plane3-manager
    static_configs:
      - { targets: ["127.0.0.1:9465"], labels: { space: main } }

  # For "cotal provider --http 9466":
  - job_name: plane3-provider
    static_configs:
      # - { targets: ['127.0.0.1:9466'], labels: { space: main } }
