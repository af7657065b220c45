# The decoder of a channel, over moldau-schema.
