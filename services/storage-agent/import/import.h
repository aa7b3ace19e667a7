/* Imports of machines from OVA and OVF files and from ESXi hosts. proto/atoll/storage/v1/import.proto has the
 * ids. */
#ifndef STORAGE_IMPORT_IMPORT_H
#define STORAGE_IMPORT_IMPORT_H

#include <pthread.h>
#include <stdatomic.h>

#include "core/import/package.h"
#include "storage.h"

/* A machine, or one of its disks. */
struct storage_foreign {
    struct atl_arena *arena;
    const char *volid;
    const struct storage_definition *storage;
    Atoll__Storage__V1__EsxiFile *file; /* on an esxi storage; otherwise NULL */
    struct storage_volume package;      /* the OVA or OVF file */
    const char *member;                 /* the disk in it */
    const char *configuration;          /* the size of the machine in it; NULL: the default */

    /* storage_foreign_open() sets the rest. */
    enum storage_format format;
    uint64_t size_bytes; /* as a guest sees it; of a compressed disk, an estimate */
    uint64_t offset;     /* of the image in its file */
    uint64_t length;
    struct storage_checksum checksum;
};

/* --- source.c --- */

/* True if the id has the form of a disk of such a machine. */
bool storage_foreign_is_disk(const struct storage_config *config, const char *volid);
/* These borrow the configuration, and do not block. Errors: ATL_E_INVALID; those of storage_check_usable().
 */
enum atl_code storage_foreign_find_machine(struct storage_foreign *machine,
                                           const struct storage_config *config, const char *node,
                                           struct atl_error *err);
enum atl_code storage_foreign_find_disk(struct storage_foreign *disk, const struct storage_config *config,
                                        const char *node, struct atl_error *err);
/* Makes all checks of a disk that need not read all of it. *ret_fd: its file, or -1 on an esxi storage.
 * Blocks. */
enum atl_code storage_foreign_open(struct storage_foreign *disk, int *ret_fd, struct atl_error *err);
/* Blocks. The metadata has the full ids of the disks. */
enum atl_code storage_foreign_describe(const struct storage_foreign *machine,
                                       Atoll__Storage__V1__ImportMetadata **ret_metadata,
                                       struct atl_error *err);

/* --- package.c: those two for a package --- */

enum atl_code storage_package_open_disk(struct storage_foreign *disk, int *ret_fd, struct atl_error *err);
enum atl_code storage_package_describe(const struct storage_foreign *machine,
                                       Atoll__Storage__V1__ImportMetadata **ret_metadata,
                                       struct atl_error *err);
/* Compares a file of a package with its checksum. stop may be NULL. Errors: ATL_E_INVALID, ATL_E_CANCELLED.
 */
enum atl_code storage_package_verify(const struct storage_foreign *file, int fd, const atomic_bool *stop,
                                     struct atl_error *err);

/* The same before a guest exists. Passes a disk that takes more than a few seconds; the copy checks it. */
enum atl_code storage_package_verify_early(const struct storage_foreign *disk, int fd, struct atl_error *err);

/* --- feed.c: a thread that accompanies the copy of a disk. It verifies the checksum, or runs the NBD server.
 * --- */

struct storage_feed {
    const struct storage_foreign *disk;
    atomic_bool *cancel; /* of the copy; a wrong checksum sets it */
    atomic_bool stop;
    pthread_t thread;
    bool has_thread;
    atomic_uint *turn; /* counts the copies from one server; NULL: it has none */
    int fd;            /* the thread's file or socket */
    int control[2];
    struct atl_error error;
};

/*
 * Sets *source, the file from storage_foreign_open(), to the descriptor that qemu-img reads. *ret_name is its
 * file name for qemu-img, if it has it as descriptor 3. Waits while other copies use the server. Always
 * finish the feed.
 */
enum atl_code storage_feed_start(struct storage_feed *feed, int *source, const char **ret_name,
                                 struct atl_error *err);
/* Takes the result of the copy, and returns the final one. The feed's error explains that of the copy. */
enum atl_code storage_feed_finish(struct storage_feed *feed, enum atl_code code, struct atl_error *err);

/* --- rpc.c --- */

void storage_serve_imports(struct storage_agent *agent);
/* Answers Volumes.Path for such a disk. */
void storage_foreign_answer_path(struct storage_job *job, const char *volid);

#endif
