# The frame of operations on volumes, and the operations that virtual machines and containers share.
target_sources(atoll-compute-agent PRIVATE clone.c frame.c preview.c resize.c return.c rollback.c snapshots.c swap.c update.c volumes.c)
