# The decoder of a channel, over moldau-schema.
noinst_HEADERS += %D%/decoder.h
