/*
 * The log of a guest's console, in STATE/compute-agent/logs/ID-IDENTITY. The identity keeps the logs of two
 * guests with one id apart. The engine writes the file `console`, and renames it when it is full. These
 * functions use only the node's own disk, so the loop may call them.
 */
#ifndef COMPUTE_DRIVERS_GUEST_LOG_H
#define COMPUTE_DRIVERS_GUEST_LOG_H

#include "atoll/guest/v1/application.pb-c.h"
#include "pure/base/arena.h"
#include "pure/base/error.h"

#define COMPUTE_LOG_FILE "console"
constexpr int COMPUTE_LOG_FILE_BYTES = 1 << 20;

char *compute_log_top(const char *state_dir, struct atl_arena *arena);
/* Returns the folder for the guest that has this configuration file. */
char *compute_log_folder(const char *state_dir, uint32_t vmid, const void *file, size_t file_size,
                         struct atl_arena *arena);

/* Before a start: creates the folder, and makes room in a full file. Returns false if it cannot be written.
 */
bool compute_log_prepare(const char *folder);
/* Appends a line of Atoll with the time. A failure is ignored. */
ATL_PRINTF(2, 3) void compute_log_note(const char *folder, const char *format, ...);

void compute_log_remove(const char *folder);

/* Answers a request. A guest without a log has an empty one. Errors: ATL_E_IO. */
enum atl_code compute_log_read(const char *folder, const Atoll__Guest__V1__LogRequest *request,
                               struct atl_arena *arena, Atoll__Guest__V1__LogPart *ret_part,
                               struct atl_error *err);

/* Returns the cursor of the log's present end. */
char *compute_log_end(const char *folder, struct atl_arena *arena);
/* Copies the last lines after the cursor into the log of a task. */
struct atl_task;
void compute_log_show(struct atl_task *task, const char *folder, char *cursor);

#endif
