/* The parts of atoll-backup-browse. Paths have the form of atl_pxar_entry.path. All functions block. */
#ifndef BACKUP_MOVER_BROWSE_BROWSE_H
#define BACKUP_MOVER_BROWSE_BROWSE_H

#include <pthread.h>

#include "backup/place.h"
#include "backup/reader.h"
#include "backup/vma_image.h"
#include "listing.h"

constexpr int BACKUP_BROWSE_DISKS_MAX = 100;

/* The descriptors that only root can open. -1: none. */
struct backup_browse_files {
    int archive;
    int plain_archive; /* an empty file for a compressed VMA archive */
    int spool;         /* an empty file for the content of hard links */
    int kernel;
    int modules; /* the folder of that kernel's modules */
};

/* --- backup.c: the bytes of the backup --- */

struct backup_browse {
    const Atoll__Backup__V1__BackupPlace *message;
    struct backup_browse_files files;
    struct atl_arena arena;
    bool emulates; /* the restore VM must not use KVM */
    bool is_open;
    bool is_spent; /* the program must end after this request */
    /* The top level: disks and file archives. A tar archive has none. */
    /* clang-format off */
    struct backup_browse_part {
        const char *name;
        uint64_t size;
        bool is_disk;
        unsigned int device; /* in a VMA archive */
        struct atl_pbs_view *view;
    } *parts;
    /* clang-format on */
    size_t part_count;
    struct atl_vma_image *vma;
    struct atl_pbs_place place;
    pthread_mutex_t lock; /* for the reader, the views and read_error */
    struct atl_pbs_reader *reader;
    struct atl_error read_error; /* the first one */
    struct backup_browse_vm *vm;
    struct backup_browse_tar_index *tar_index;
};

enum atl_code backup_browse_open(struct backup_browse *browse, struct atl_error *err);
/* Replaces backup_browse_open() for a caller that has set `reader`. */
void backup_browse_read_parts(struct backup_browse *browse);
bool backup_browse_is_tar(const struct backup_browse *browse);
/* Finds the part that the first component of the path names. Returns NULL if there is none. */
struct backup_browse_part *backup_browse_find(struct backup_browse *browse, const char *path);
/* Thread-safe. Connects again after backup_browse_release(). */
enum atl_code backup_browse_read(struct backup_browse *browse, struct backup_browse_part *part,
                                 uint64_t offset, void *bytes, size_t size, struct atl_error *err);
/* Ends the session with the server, so that the snapshot can be pruned. */
void backup_browse_release(struct backup_browse *browse);

/* --- tree_*.c: the files in it --- */

/* Receives entries. The content of a file follows its entry, with rising offsets, and may have holes. */
struct backup_browse_sink {
    enum atl_code (*add)(void *user, const struct atl_pxar_entry *entry, struct atl_error *err);
    enum atl_code (*write)(void *user, uint64_t offset, const void *bytes, size_t size,
                           struct atl_error *err);
    void *user;
};

/* Errors of both functions: ABSENT no such path; INVALID the backup is damaged; those of the sink. */
struct backup_browse_tree {
    enum atl_code (*list)(struct backup_browse *browse, struct backup_browse_listing *listing,
                          struct atl_error *err);
    /* Sends one path with all below it, or several sorted paths of files. */
    enum atl_code (*walk)(struct backup_browse *browse, const char *const *paths, size_t count,
                          const struct backup_browse_sink *sink, struct atl_error *err);
};
extern const struct backup_browse_tree backup_browse_pxar_tree, backup_browse_tar_tree, backup_browse_vm_tree;

/* Sends the selected entries of a tar stream; all of them if `count` is 0. */
enum atl_code backup_browse_tar_walk(int fd, const char *const *paths, size_t count,
                                     const struct backup_browse_sink *sink, struct atl_error *err);

/* --- vm.c: the VM that mounts the disks --- */

struct backup_browse_vm {
    int port; /* to the guest's script */
    int log;  /* the messages of QEMU and of the guest's kernel */
};
/* Starts the VM, which ends with this program. Errors: STATE the host has no kernel for it; IO. */
enum atl_code backup_browse_vm_start(struct backup_browse *browse, struct atl_error *err);
/* Opens the kernel and its modules, or leaves -1. */
void backup_browse_kernel_open(const char *state_dir, struct backup_browse_files *files);

/* --- download.c --- */

struct backup_browse_download {
    const struct backup_browse_tree *tree;
    const char *path;
    bool tar;
    /* Runs once before the first byte, when the path is known to exist. May be NULL. */
    enum atl_code (*open)(void *user, const char *filename, struct atl_error *err);
    enum atl_code (*write)(void *user, const void *bytes, size_t size, struct atl_error *err);
    void *user;
};
enum atl_code backup_browse_download(struct backup_browse *browse,
                                     const struct backup_browse_download *download, struct atl_error *err);

#endif
