/* The first step of a create task that a launch has started. */
#ifndef COMPUTE_GUEST_TASK_LAUNCH_H
#define COMPUTE_GUEST_TASK_LAUNCH_H

#include "atoll/image/v1/work.pb-c.h"
#include "task/task.h"

/*
 * Starts the download of the image and waits for it, with its log and its progress. Stops it if the task is
 * stopped. Does nothing if `launch` is NULL or has no download. Errors: ATL_E_IO it failed; ATL_E_CANCELLED.
 */
enum atl_code compute_guest_download_image(struct atl_task *task, const Atoll__Image__V1__Launch *launch,
                                           struct atl_error *err);

#endif
