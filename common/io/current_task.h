/* The task that this process runs. Its transactions name it, so that the record of changes has their user. */
#ifndef ATL_IO_CURRENT_TASK_H
#define ATL_IO_CURRENT_TASK_H

/* A worker calls this once, before it starts any thread. The UPID is copied. */
void atl_current_task_set(const char *upid);
/* Returns the UPID in a worker, and NULL in any other process. */
const char *atl_current_task(void);

#endif
