/* The files of this node's certificates. */
#include "certificate/files.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/certificate/v1/certificate.msg.h"
#include "io/fs.h"
#include "pure/base/text.h"

#define SPARE   "own-certificate.pem" /* certificate and key */
#define PENDING "next-certificate.pem"
#define ORIGINS "certificate-origins" /* lines of fingerprint and origin, the newest first */

constexpr int PEM_MAX_BYTES = 1 << 17;
constexpr int ORIGIN_LINE_MAX = 128;

enum atl_code node_lock_certificates(struct atl_oneshot *call, int *ret_fd, struct atl_error *err)
{
    return node_lock(call, "certificate", 5 * ATL_SECOND, ret_fd, err);
}

/*
 * Reads a file in the gateway's folder, or returns "". The gateway owns the folder, so the file may be
 * anything, even a FIFO. The read therefore has a size limit and does not block.
 */
static char *read_served(struct atl_oneshot *call, const char *name, int flags)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_fs_read_options options = {.open_flags = flags | O_NONBLOCK};
    return atl_arena_strdup(call->arena,
                            atl_fs_read(atl_arena_format(call->arena, "%s/gateway/%s", call->state_dir, name),
                                        PEM_MAX_BYTES, &options, &text, NULL) == ATL_OK
                                ? text.data
                                : "");
}

static Atoll__Certificate__V1__Certificate *describe_own(struct atl_oneshot *call, const char *chain,
                                                         const char *authority)
{
    Atoll__Certificate__V1__Certificate *row = node_describe_certificate(chain, call->arena);
    if (row == NULL)
        return NULL;
    row->filename = atl_arena_strdup(call->arena, "pve-ssl.pem");
    row->origin = atl_arena_strdup(call->arena, node_is_signed_by(chain, chain) ? "self-signed" : "other");
    if (node_is_signed_by(chain, authority))
        row->origin = atl_arena_strdup(call->arena, "own-ca");
    pb_certificate_certificate_set_active(row, false);
    return row;
}

Atoll__Certificate__V1__Certificate *node_read_active(struct atl_oneshot *call, const char *authority)
{
    Atoll__Certificate__V1__Certificate *row =
        describe_own(call, read_served(call, "cert.pem", 0), authority);
    if (row == NULL)
        return NULL;

    row->active = true;
    const char *line = strstr(node_read_optional(call, node_state_path(call, ORIGINS)), row->fingerprint);
    if (line != NULL) {
        row->filename = atl_arena_strdup(call->arena, "pveproxy-ssl.pem");
        row->origin = atl_arena_strdup(
            call->arena, atl_text_begins(line + strlen(row->fingerprint), " acme") ? "acme" : "uploaded");
    }
    return row;
}

static bool serves_custom(struct atl_oneshot *call)
{
    const Atoll__Certificate__V1__Certificate *active = node_read_active(call, "");
    return active != NULL && strcmp(active->filename, "pveproxy-ssl.pem") == 0;
}

Atoll__Certificate__V1__Certificate *node_read_spare(struct atl_oneshot *call, const char *authority)
{
    return serves_custom(call)
               ? describe_own(call, node_read_optional(call, node_state_path(call, SPARE)), authority)
               : NULL;
}

enum atl_code node_read_pair(struct atl_oneshot *call, struct node_pair *ret_pair, struct atl_error *err)
{
    struct node_pair pair = {read_served(call, "cert.pem", O_NOFOLLOW),
                             read_served(call, "key.pem", O_NOFOLLOW)};
    if (pair.chain[0] == '\0' || pair.key[0] == '\0')
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cert.pem or key.pem in %s/gateway is missing or a link, so another program manages "
                        "the certificate",
                        call->state_dir);
    *ret_pair = pair;
    return ATL_OK;
}

static enum atl_code write_served(struct atl_oneshot *call, const char *name, const char *text, mode_t mode,
                                  struct atl_error *err)
{
    struct stat folder;
    const char *path = atl_arena_format(call->arena, "%s/gateway/%s", call->state_dir, name);
    ATL_TRY(node_write_file(path, text, mode, err));
    if (stat(atl_arena_format(call->arena, "%s/gateway", call->state_dir), &folder) != 0 ||
        lchown(path, folder.st_uid, folder.st_gid) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot give '%s' to the gateway: %s", path, strerror(errno));
    return ATL_OK;
}

static enum atl_code write_joined(struct atl_oneshot *call, const char *name, const struct node_pair *pair,
                                  struct atl_error *err)
{
    return node_write_file(node_state_path(call, name),
                           atl_arena_format(call->arena, "%s\n%s", pair->chain, pair->key), 0600, err);
}

static enum atl_code read_joined(struct atl_oneshot *call, const char *name, struct node_pair *ret_pair,
                                 struct atl_error *err)
{
    ret_pair->chain = ret_pair->key = node_read_optional(call, node_state_path(call, name));
    return node_check_pair(ret_pair, call->arena, err);
}

static enum atl_code serve_pair(struct atl_oneshot *call, const struct node_pair *pair, struct atl_error *err)
{
    ATL_TRY(write_joined(call, PENDING, pair, err));
    ATL_TRY(write_served(call, "key.pem", pair->key, 0600, err));
    ATL_TRY(write_served(call, "cert.pem", pair->chain, 0644, err));
    (void)unlink(node_state_path(call, PENDING));
    return ATL_OK;
}

enum atl_code node_finish_installation(struct atl_oneshot *call, struct atl_error *err)
{
    struct node_pair pair;
    return read_joined(call, PENDING, &pair, NULL) == ATL_OK ? serve_pair(call, &pair, err) : ATL_OK;
}

enum atl_code node_install_custom(struct atl_oneshot *call, const struct node_pair *pair, const char *origin,
                                  struct atl_error *err)
{
    struct node_pair old;
    ATL_TRY(node_finish_installation(call, err));
    ATL_TRY(node_read_pair(call, &old, err));
    if (!serves_custom(call))
        ATL_TRY(write_joined(call, SPARE, &old, err));

    /*
     * Record the new origin and keep the old lines. After an interruption, either certificate may be active,
     * and its origin must be known.
     */
    const char *path = node_state_path(call, ORIGINS);
    const char *fingerprint = node_describe_certificate(pair->chain, call->arena)->fingerprint;
    ATL_TRY(node_write_file(path,
                            atl_arena_format(call->arena, "%s %s\n%.*s", fingerprint, origin,
                                             4 * ORIGIN_LINE_MAX, node_read_optional(call, path)),
                            0600, err));
    return serve_pair(call, pair, err);
}

enum atl_code node_install_own(struct atl_oneshot *call, const struct node_pair *pair, struct atl_error *err)
{
    struct node_pair old;
    ATL_TRY(node_finish_installation(call, err));
    ATL_TRY(node_read_pair(call, &old, err));
    return serves_custom(call) ? write_joined(call, SPARE, pair, err) : serve_pair(call, pair, err);
}

enum atl_code node_restore_own(struct atl_oneshot *call, struct atl_error *err)
{
    struct node_pair pair;
    if (!serves_custom(call))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the node has no uploaded or ordered certificate");
    if (read_joined(call, SPARE, &pair, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the node's own certificate is damaged; run 'atoll certificate issue' first");
    ATL_TRY(serve_pair(call, &pair, err));
    (void)unlink(node_state_path(call, ORIGINS));
    return ATL_OK;
}

const char *node_find_unused_certificate(struct atl_oneshot *call)
{
    static const char *const names[] = {"pveproxy-ssl.pem", "pve-ssl.pem"};
    const Atoll__Certificate__V1__Certificate *active = node_read_active(call, "");
    for (size_t i = 0; active != NULL && i < ATL_COUNT(names); i++) {
        struct atl_error error = {0};
        struct atl_file file;
        const char *path = atl_arena_format(call->arena, "nodes/%s/%s", call->node, names[i]);
        if (atl_oneshot_read(call, path, &file, &error) != ATL_OK || file.size == 0)
            continue;
        const Atoll__Certificate__V1__Certificate *found = node_describe_certificate(file.bytes, call->arena);
        return found == NULL || strcmp(found->fingerprint, active->fingerprint) != 0 ? names[i] : NULL;
    }
    return NULL;
}
