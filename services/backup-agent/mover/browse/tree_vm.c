/* The files on the disks of a VM. The script in the restore VM (vm-init.sh) lists and packs them. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "browse.h"
#include "io/fs.h"
#include "io/random.h"
#include "io/thread.h"

constexpr int MARK_BYTES = 64;
constexpr int TAIL_BYTES = MARK_BYTES + 1; /* the mark, and a digit for the status */
constexpr int PIECE_BYTES = 65536;
constexpr int LISTING_MAX_BYTES = 16 << 20;
constexpr int SILENCE_MS = 600000;

/* One request. Its answer ends with a random mark, which no file can contain. */
struct exchange {
    const struct backup_browse_vm *vm;
    char mark[ATL_PBS_DIGEST_TEXT_SIZE];
    struct atl_buf held;
    int output; /* -1: collect the answer in `held` */
    bool has_ended;
    struct atl_error error;
};

static void exchange_done(struct exchange *exchange)
{
    atl_buf_done(&exchange->held);
}

static enum atl_code send_request(struct backup_browse *browse, struct exchange *exchange, const char *verb,
                                  const char *path, struct atl_error *err)
{
    if (!browse->vm)
        ATL_TRY(backup_browse_vm_start(browse, err));
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_pbs_digest random;
    atl_random_bytes_or_abort(&random, sizeof random);
    atl_pbs_digest_to_text(&random, exchange->mark);
    exchange->vm = browse->vm;
    const char *line =
        atl_arena_format(&arena, "%s %s %s\n", verb, exchange->mark, backup_browse_base64(path, &arena));
    if (!atl_write_all(browse->vm->port, line, strlen(line)))
        shutdown(browse->vm->port, SHUT_RDWR); /* reading reports the cause */
    return ATL_OK;
}

static enum atl_code fail_with_log(const struct backup_browse_vm *vm, struct atl_error *err)
{
    char text[300] = "";
    if (pread(vm->log, text, sizeof text - 1, 0) < 0)
        text[0] = '\0';
    for (char *at = strpbrk(text, "\r\n"); at; at = strpbrk(at, "\r\n"))
        *at = ' ';
    return atl_fail(err, ATL_E_IO, NULL, "the VM that reads the disks has ended: %s", text);
}

static enum atl_code read_status(char status, struct atl_error *err)
{
    if (status == '0')
        return ATL_OK;
    if (status == '2')
        return atl_fail(err, ATL_E_ABSENT, NULL, "no such file");
    if (status == '3')
        return atl_fail(err, ATL_E_STATE, NULL, "the disk has no file system that this node can read");
    return atl_fail(err, ATL_E_IO, NULL,
                    "cannot read all files; the file system in the backup may be damaged");
}

static enum atl_code read_answer(struct exchange *exchange, struct atl_error *err)
{
    struct atl_buf *held = &exchange->held;
    while (!exchange->has_ended) {
        if (poll(&(struct pollfd){exchange->vm->port, POLLIN, 0}, 1, SILENCE_MS) == 0)
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the VM that reads the disks does not answer");
        ssize_t size = read(exchange->vm->port, atl_buf_reserve(held, PIECE_BYTES), PIECE_BYTES);
        if (size <= 0)
            return fail_with_log(exchange->vm, err);
        held->length += (size_t)size;
        if (held->length > LISTING_MAX_BYTES)
            return atl_fail(err, ATL_E_LIMIT, NULL,
                            "the folder has too many entries to list; download it instead");
        size_t ready = held->length > TAIL_BYTES ? held->length - TAIL_BYTES : 0;
        exchange->has_ended =
            held->length >= TAIL_BYTES && memcmp(held->data + ready, exchange->mark, MARK_BYTES) == 0;
        if (exchange->output < 0)
            continue;
        if (!atl_write_all(exchange->output, held->data, ready))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the download has ended");
        held->length -= ready;
        memmove(held->data, held->data + ready, held->length);
    }
    held->length -= TAIL_BYTES;
    held->data[held->length] = '\0';
    return read_status(held->data[held->length + MARK_BYTES], err);
}

/* The levels above the file systems: DISK, DISK/part, DISK/lvm and DISK/lvm/GROUP. */
static bool is_virtual(const char *path)
{
    const char *rest = strchr(path, '/');
    return !rest || strcmp(rest, "/part") == 0 ||
           (backup_browse_path_below(rest + 1, "lvm") && atl_pxar_path_depth(path) <= 3);
}

static enum atl_code list_folder(struct backup_browse *browse, struct backup_browse_listing *listing,
                                 struct atl_error *err)
{
    ATL_CLEANUP(exchange_done) struct exchange exchange = {.output = -1};
    enum atl_code code = send_request(browse, &exchange, "list", listing->folder, err);
    if (code == ATL_OK)
        code = read_answer(&exchange, err);
    browse->is_spent = !exchange.has_ended;
    return code == ATL_OK
               ? backup_browse_listing_parse(listing, exchange.held.data, is_virtual(listing->folder), err)
               : code;
}

static void *forward_answer(void *user)
{
    struct exchange *exchange = user;
    (void)read_answer(exchange, &exchange->error);
    shutdown(exchange->output, SHUT_WR);
    return NULL;
}

static enum atl_code walk_path(struct backup_browse *browse, const char *path,
                               const struct backup_browse_sink *sink, struct atl_error *err)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket pair: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int input = pair[0];
    ATL_CLOSE_AT_EXIT int output = pair[1];
    ATL_CLEANUP(exchange_done) struct exchange exchange = {.output = output};
    pthread_t thread;
    enum atl_code code = send_request(browse, &exchange, "pack", path, err);
    browse->is_spent = true;
    if (code != ATL_OK)
        return code;
    if (atl_thread_start(&thread, forward_answer, &exchange) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread");
    code = backup_browse_tar_walk(input, &path, 1, sink, err);
    if (code != ATL_OK)
        shutdown(input, SHUT_RD);
    pthread_join(thread, NULL);
    browse->is_spent = !exchange.has_ended;
    if (exchange.error.code == ATL_OK || (code != ATL_OK && exchange.error.code == ATL_E_CANCELLED))
        return code;
    *err = exchange.error;
    return err->code;
}

static enum atl_code walk_paths(struct backup_browse *browse, const char *const *paths, size_t count,
                                const struct backup_browse_sink *sink, struct atl_error *err)
{
    for (size_t i = 0; i < count; i++)
        ATL_TRY(walk_path(browse, paths[i], sink, err));
    return ATL_OK;
}

const struct backup_browse_tree backup_browse_vm_tree = {list_folder, walk_paths};
