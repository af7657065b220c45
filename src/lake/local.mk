# Parquet files and Iceberg's manifests.
noinst_HEADERS += %D%/row.h %D%/parquet.h %D%/manifest.h
