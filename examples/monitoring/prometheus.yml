# Scrapes every cluster that has open monitoring on. The file "access-key" beside this one holds KEY_ID:SECRET:
#   . data/aws.env && (umask 077; echo "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" >access-key)
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: moldau
    http_sd_configs:
      - url: http://127.0.0.1:9080/prometheus/targets
        refresh_interval: 30s
        authorization:
          type: Bearer
          credentials_file: access-key
