# Channels: a topic becomes objects in S3 or an Iceberg table.
noinst_HEADERS += %D%/ports.h
