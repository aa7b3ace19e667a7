/* The agent's side of files.proto. */
#ifndef STORAGE_FILES_CLIENT_H
#define STORAGE_FILES_CLIENT_H

#include <stdatomic.h>

#include "atoll/storage/v1/files.msg.h"
#include "io/process.h"

constexpr int FILES_PACKET_MAX = 64 << 10;

/* The numbers travel, so only append. */
enum files_operation {
    FILES_OPEN = 1,
    FILES_MKDIR,
    FILES_UNLINK,
    FILES_RENAME,
    FILES_SYMLINK,
    FILES_CHOWN,
    FILES_CHMOD,
    FILES_SET_MTIME,
    FILES_SET_ATTRIBUTE,
    FILES_MEASURE,
    FILES_REMOVE_TREE,
    FILES_COPY,
    FILES_RUN,
    FILES_MOUNT_IMAGE,
    FILES_MEASURE_FOR_IMAGE,
};

struct files_pipe {
    int fd;       /* is read to its end; 0: there is no pipe */
    int write_fd; /* is closed once the request is sent */
    atl_process_data_fn *reader;
};

struct files_call {
    Atoll__Storage__V1__FilesRequest request;
    const int *fds; /* borrowed */
    size_t fd_count;
    /* For long operations; each may be NULL. */
    const atomic_bool *cancel;
    atomic_uint *progress;
    struct files_pipe pipes[2]; /* for a tool: its standard output and error */
    void *user;                 /* of their readers */

    Atoll__Storage__V1__FilesReply reply; /* without `message` */
    struct atl_error error;
    int fd; /* that came with the reply, or -1 */
};

struct files_call files_call_of(enum files_operation operation, const int *fds, size_t fd_count);
/* Returns false, with call->error set, if the helper gives no reply. */
[[nodiscard]] bool files_ask(struct files_call *call);
/* For the operations that have an error text. */
enum atl_code files_ask_for_code(struct files_call *call, struct atl_error *err);

/* False for root and in the helper, which make all calls themselves. */
bool files_need_helper(void);
bool files_uses_root(void);
void files_become_helper(void);

#endif
