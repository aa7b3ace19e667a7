# Metrics: pure decisions and formats.
target_sources(config_store_core PRIVATE cluster_log.c export.c health.c history.c lines.c otlp.c prometheus.c sample.c servers.c table.c)
