# The buckets and the catalog of a channel, over HTTP.
