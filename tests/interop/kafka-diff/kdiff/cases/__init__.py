"""The requests. One module an area; each suite gets the Differ and may not rely on what another one left."""
from . import (admin, cluster, configs, consumers, fetch, frames, groups, metadata, offsets, produce, shares,
               streams, transactions)

SUITES = [(m.__name__.rsplit(".", 1)[1], m.run)
          for m in (frames, metadata, admin, configs, produce, fetch, offsets, groups, transactions, consumers,
                    cluster, shares, streams)]
