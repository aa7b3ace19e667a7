/*
 * atoll-backup-browse lists and downloads the files of one backup. compute-agent starts it with a socket on
 * descriptor 3; see proto/atoll/backup/v1/file_restore.proto. It opens its files, and then runs as the user
 * nobody.
 */
/* Security of backup-browse. User: nobody. Outside input: backups. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <locale.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "atoll/console/v1/console.msg.h"
#include "browse.h"
#include "io/fs.h"
#include "io/loop.h"
#include "pure/base/text.h"
#include "stream/console.h"

constexpr atl_ns CONNECT_TIME = 30 * ATL_SECOND;
constexpr atl_ns WRITE_TIME = 10 * ATL_MINUTE;

constexpr int CONTROL_FD = 3;
constexpr int REQUEST_MAX_BYTES = 1 << 20;
constexpr int RELEASE_AFTER_MS = 5000;

static struct backup_browse browse = {.files = {-1, -1, -1, -1, -1}, .lock = PTHREAD_MUTEX_INITIALIZER};

/* Returns NULL when the agent has closed the socket. */
static Atoll__Backup__V1__BrowseRequest *read_request(void)
{
    uint32_t size = 0;
    if (poll(&(struct pollfd){CONTROL_FD, POLLIN, 0}, 1, RELEASE_AFTER_MS) == 0)
        backup_browse_release(&browse);
    if (atl_read_all(CONTROL_FD, &size, sizeof size) != sizeof size || size > REQUEST_MAX_BYTES)
        return NULL;
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(size + 1);
    if (atl_read_all(CONTROL_FD, bytes, size) != (ssize_t)size)
        return NULL;
    return atoll__backup__v1__browse_request__unpack(NULL, size, bytes);
}

static void send_reply(Atoll__Backup__V1__BrowseReply *reply)
{
    pb_backup_browse_reply_set_last(reply, browse.is_spent && !reply->download);
    uint32_t size = (uint32_t)protobuf_c_message_get_packed_size(&reply->base);
    ATL_FREE_AT_EXIT uint8_t *bytes = atl_alloc0(sizeof size + size);
    memcpy(bytes, &size, sizeof size);
    protobuf_c_message_pack(&reply->base, bytes + sizeof size);
    if (!atl_write_all(CONTROL_FD, bytes, sizeof size + size))
        _exit(1);
}

/* The storage of the backup is more likely to have room than the host's own disk. */
static int open_scratch(const char *archive, const char *state_dir)
{
    ATL_FREE_AT_EXIT char *folder =
        archive ? atl_format("%.*s", (int)(strrchr(archive, '/') - archive), archive) : NULL;
    int fd = folder ? open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600) : -1;
    return fd >= 0 ? fd : open(state_dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
}

static enum atl_code open_files(const char *state_dir, struct atl_error *err)
{
    struct backup_browse_files *files = &browse.files;
    const char *path = browse.message->path;
    struct stat about;
    if (path) {
        files->archive = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
        if (files->archive < 0 || fstat(files->archive, &about) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot open %s: %s", path, strerror(errno));
        if (!S_ISREG(about.st_mode) || path[0] != '/')
            return atl_fail(err, ATL_E_INVALID, NULL, "%s is not a file", path);
    }
    bool is_compressed_vma = atl_text_begins(browse.message->format, "vma.");
    files->plain_archive = is_compressed_vma ? open_scratch(path, state_dir) : -1;
    files->spool = open_scratch(path, state_dir);
    if (files->spool < 0 || (is_compressed_vma && files->plain_archive < 0))
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a file in %s: %s", state_dir, strerror(errno));
    backup_browse_kernel_open(state_dir, files);
    return ATL_OK;
}

static enum atl_code drop_privileges(struct atl_error *err)
{
    struct stat kvm = {0};
    bool has_kvm = !browse.emulates && stat("/dev/kvm", &kvm) == 0 && kvm.st_gid != 0;
    const struct passwd *nobody = getpwnam("nobody");
    if (geteuid() == 0 && (!nobody || setgroups(has_kvm ? 1 : 0, &kvm.st_gid) != 0 ||
                           setgid(nobody->pw_gid) != 0 || setuid(nobody->pw_uid) != 0))
        return atl_fail(err, ATL_E_DENIED, NULL, "cannot become the user nobody");
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 ||
        prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0)
        return atl_fail(err, ATL_E_DENIED, NULL, "cannot restrict the process: %s", strerror(errno));
    return ATL_OK;
}

static const struct backup_browse_tree *find_tree(const char *path)
{
    if (backup_browse_is_tar(&browse))
        return &backup_browse_tar_tree;
    const struct backup_browse_part *part = backup_browse_find(&browse, path);
    if (!part)
        return NULL;
    return part->is_disk ? &backup_browse_vm_tree : &backup_browse_pxar_tree;
}

static enum atl_code list_files(const char *path, struct atl_arena *arena,
                                Atoll__Backup__V1__BrowseReply *reply, struct atl_error *err)
{
    struct backup_browse_listing listing = {arena, path, pb_backup_file_list_reply_new(arena), 0, 0};
    const struct backup_browse_tree *tree = find_tree(path);
    enum atl_code code = tree || *path == '\0' ? ATL_OK : ATL_E_ABSENT;
    if (tree)
        code = tree->list(&browse, &listing, err);
    for (size_t i = 0; !tree && code == ATL_OK && i < browse.part_count; i++)
        if (!strstr(browse.parts[i].name, ".ppxar.")) /* the content of a split archive */
            code = backup_browse_listing_add(&listing, browse.parts[i].name, NULL, err);
    backup_browse_listing_sort(&listing);
    reply->list = code == ATL_OK ? listing.reply : NULL;
    return code;
}

struct output {
    const char *address;
    bool is_offered;
    struct atl_stream *stream;
};

/* Sends the offer of a stream to the client, and waits for its connection. */
static enum atl_code open_output(void *user, const char *filename, struct atl_error *err)
{
    struct output *output = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLEANUP(atl_stream_server_close) struct atl_stream_server *server = NULL;
    struct atl_stream_offer offer;
    ATL_TRY(atl_stream_listen(output->address, &server, &offer, err));
    auto reply = pb_backup_browse_reply();
    reply.download = pb_backup_file_download_reply_new(&arena);
    reply.download->filename = atl_arena_strdup(&arena, filename);
    reply.download->offer = pb_console_offer_new(&arena);
    reply.download->offer->stream = atl_stream_offer_pack(&offer, &arena);
    send_reply(&reply);
    output->is_offered = true;
    char channel[ATL_STREAM_CHANNEL_MAX + 1];
    return atl_stream_accept(server, atl_clock_monotonic() + CONNECT_TIME, &output->stream, channel, err);
}

static enum atl_code write_output(void *user, const void *bytes, size_t size, struct atl_error *err)
{
    const struct output *output = user;
    return atl_stream_write(output->stream, bytes, size, atl_clock_monotonic() + WRITE_TIME, err);
}

static enum atl_code download_files(const char *path, bool tar, const char *address, struct atl_error *err)
{
    struct output output = {.address = address};
    const struct backup_browse_download download = {find_tree(path), path,         tar,
                                                    open_output,     write_output, &output};
    if (!download.tree && *path == '\0')
        return atl_fail(err, ATL_E_INVALID, "filepath",
                        "choose a disk, an archive, a folder or a file to download");
    enum atl_code code = download.tree ? backup_browse_download(&browse, &download, err) : ATL_E_ABSENT;
    if (code == ATL_OK)
        code = atl_stream_finish(output.stream, atl_clock_monotonic() + WRITE_TIME, err);
    atl_stream_close(&output.stream);
    if (code != ATL_OK && output.is_offered && browse.message != NULL)
        fprintf(stderr, "the download from %s broke off: %s\n", browse.message->volid, err->text);
    return code;
}

static enum atl_code serve_request(const Atoll__Backup__V1__BrowseRequest *request, const char *address,
                                   struct atl_arena *arena, Atoll__Backup__V1__BrowseReply *reply,
                                   struct atl_error *err)
{
    const char *path = "";
    ATL_TRY(backup_browse_path_decode(request->filepath, arena, &path, err));
    ATL_TRY(backup_browse_open(&browse, err));
    enum atl_code code = request->download ? download_files(path, request->tar, address, err)
                                           : list_files(path, arena, reply, err);
    pthread_mutex_lock(&browse.lock);
    if (browse.read_error.code != ATL_OK) { /* the VM saw only an I/O error, and may have cached it */
        *err = browse.read_error;
        code = err->code;
        browse.is_spent = true;
    } else if (code == ATL_E_ABSENT) {
        (void)atl_fail(err, code, NULL, "the backup has no %s '/%s'",
                       request->download ? "file or folder" : "folder", backup_browse_readable(path, arena));
    }
    pthread_mutex_unlock(&browse.lock);
    return code;
}

static void answer_request(const Atoll__Backup__V1__BrowseRequest *request, const char *address,
                           struct atl_error *error)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto reply = pb_backup_browse_reply();
    enum atl_code code =
        browse.is_spent ? error->code : serve_request(request, address, &arena, &reply, error);
    if (code != ATL_OK) {
        pb_backup_browse_reply_set_code(&reply, code);
        reply.error = backup_browse_readable(error->text, &arena);
        reply.list = NULL;
    }
    send_reply(&reply);
}

int main(void)
{
    (void)signal(SIGPIPE, SIG_IGN);
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* for the names in archives */
    (void)fcntl(CONTROL_FD, F_SETFD, FD_CLOEXEC);
    const Atoll__Backup__V1__BrowseRequest *first = read_request();
    if (!first || !first->place || !first->state_dir || !first->address) {
        fputs("atoll-backup-browse: only compute-agent starts this program\n", stderr);
        _exit(2);
    }
    struct atl_error error = {0};
    browse.message = first->place;
    browse.emulates = first->emulate;
    browse.is_spent = open_files(first->state_dir, &error) != ATL_OK || drop_privileges(&error) != ATL_OK;
    answer_request(first, first->address, &error);
    for (Atoll__Backup__V1__BrowseRequest *request; !browse.is_spent && (request = read_request());) {
        answer_request(request, first->address, &error);
        atoll__backup__v1__browse_request__free_unpacked(request, NULL);
    }
    _exit(0); /* the threads of the disks still run */
}
