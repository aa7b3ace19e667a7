/* Shared functions of atoll-lxc-files. Except for volumes.c and live.h, they run inside the sandbox. */
#ifndef COMPUTE_CT_LXC_FILES_FILES_H
#define COMPUTE_CT_LXC_FILES_FILES_H

#include <sys/stat.h>

#include "atoll/lxc/v1/files.pb-c.h"
#include "backup/file_writer.h"
#include "backup/tar_reader.h"
#include "backup/walk.h"
#include "ct/helper/helper.h"

/* Descriptors inside the sandbox. */
constexpr int COMPUTE_CT_CONTROL_FD = 0;
constexpr int COMPUTE_CT_STREAM_FD = 1;
constexpr int COMPUTE_CT_SCRATCH_FD = 4;
constexpr int COMPUTE_CT_DEFER_FD = 4; /* a live restore has this socket instead of scratch space */

/* --- volumes.c --- */

/* Mounts the volumes at FOLDER/SLOT: for a backup read-only, for a restore also at their paths in rootfs. */
enum atl_code compute_ct_files_mount(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err);

/* Writes the volumes to their disks. folder: where the root volume is mounted; "" inside the sandbox. */
enum atl_code compute_ct_files_sync(const Atoll__Lxc__V1__FilesSpec *spec, const char *folder,
                                    struct atl_error *err);

/* --- control.c: messages to the worker. The process exits when the worker has closed its end. --- */

ATL_PRINTF(1, 2) void compute_ct_control_send(const char *format, ...);
void compute_ct_control_wait(void); /* for the worker's answer */
/* Neither waits nor exits. Returns false if the worker is busy or gone. */
ATL_PRINTF(1, 2) bool compute_ct_control_offer(const char *format, ...);
atl_ns compute_ct_read_clock(void);

/* Counts the bytes of one pass over the files. */
struct compute_ct_meter {
    const char *label; /* "copying" */
    uint64_t limit_kib_s;
    uint64_t done_bytes;  /* including reused files */
    uint64_t moved_bytes; /* read or written */
    atl_ns started_at;
    atl_ns reported_at;
};
/* Reports the progress, and waits until the bytes are within the limit. */
void compute_ct_meter_add(struct compute_ct_meter *meter, size_t moved_bytes);

/* --- exclude.c --- */

/* A pattern, in a list that begins with the pattern that has the last word. */
struct compute_ct_exclude;
/* Returns the list with one more pattern at its front. folder: the path that the pattern is relative to. */
const struct compute_ct_exclude *compute_ct_exclude_add(const struct compute_ct_exclude *list,
                                                        const char *folder, const char *pattern,
                                                        struct atl_arena *arena);
/* ret_position, which may be NULL, gets the place of the deciding pattern in the list, if one matches. */
bool compute_ct_is_excluded(const struct compute_ct_exclude *list, const char *path, bool is_folder,
                            size_t *ret_position);

/* --- locks.c: the flags ATL_PXAR_IMMUTABLE and ATL_PXAR_APPEND_ONLY of files and folders --- */

/* Follows no link at the end of the path. Returns 0 after an error. */
uint64_t compute_ct_read_locks(const char *path);
/* Returns false with errno. */
bool compute_ct_set_locks(int fd, uint64_t locks);

/* --- walk.c --- */

struct compute_ct_walk {
    const Atoll__Lxc__V1__FilesSpec *spec;
    /* The files are changing. Skips what cannot be read, and visits only regular files, without attributes.
     */
    bool is_draft;
    /* name: the entry in the working folder. A file has its stamp if its ctime has settled. */
    enum atl_code (*visit)(const struct atl_pxar_entry *entry, const char *name, void *user,
                           struct atl_error *err);
    void *user;
};
/* Visits the entries of all volumes in the order of an archive. Follows no link. */
enum atl_code compute_ct_walk_files(const struct compute_ct_walk *walk, struct atl_error *err);

/* --- output.c --- */

struct compute_ct_output {
    struct atl_file_writer writer;
    struct compute_ct_meter meter;
};
#define COMPUTE_CT_OUTPUT_AT_EXIT ATL_CLEANUP(compute_ct_output_done)
enum atl_code compute_ct_output_init(struct compute_ct_output *output, const Atoll__Lxc__V1__FilesSpec *spec,
                                     struct atl_error *err);
void compute_ct_output_done(struct compute_ct_output *output);
/* content: empty unless the entry is a file that is not a reference. */
enum atl_code compute_ct_output_add(struct compute_ct_output *output, const struct atl_pxar_entry *entry,
                                    const struct atl_file_content *content, struct atl_error *err);

/* --- save.c and restore.c --- */

enum atl_code compute_ct_files_save(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err);
enum atl_code compute_ct_files_restore(const Atoll__Lxc__V1__FilesSpec *spec,
                                       const struct atl_tar_options *names, struct atl_error *err);

#endif
