noinst_PROGRAMS += bench/coord/gen
bench_coord_gen_SOURCES = %D%/coord/gen.c %D%/coord/zookeeper.c %D%/coord/coord.h %D%/server.c %D%/util.c %D%/bench.h
bench_coord_gen_CPPFLAGS = $(AM_CPPFLAGS) $(NGHTTP2_CFLAGS)
bench_coord_gen_LDADD = $(BASE_LIBS) $(JANSSON_LIBS) $(NGHTTP2_LIBS)
if HAVE_NGHTTP2
bench_coord_gen_SOURCES += %D%/coord/etcd.c
bench_coord_gen_CPPFLAGS += -DHAVE_NGHTTP2
endif
EXTRA_DIST += %D%/tiered %D%/backup %D%/with_minio.py %D%/kafka_tools.py %D%/production.py %D%/regress_rows.py
EXTRA_DIST += %D%/channel-sink %D%/volumes.py %D%/background_work.py %D%/regress_background.py
dist_noinst_SCRIPTS += %D%/bench %D%/neighbours %D%/mirror %D%/channel %D%/regress %D%/scrape %D%/write-cost %D%/roles
dist_noinst_SCRIPTS += %D%/hostile %D%/volume %D%/background %D%/compaction
dist_noinst_SCRIPTS += %D%/registry %D%/sweep
EXTRA_DIST += %D%/sweep_schemas.py %D%/sweep_serde.py
EXTRA_DIST += %D%/registry_requests.py %D%/sweep_avro.py %D%/sweep_commands.py %D%/sweep_floors.py %D%/sweep_http.py
EXTRA_DIST += %D%/sweep_measure.py %D%/sweep_protocol.py %D%/sweep_report.py %D%/regress_features.py
EXTRA_DIST += %D%/sweep_replicas.py %D%/load_client.py %D%/probe.py
