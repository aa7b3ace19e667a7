/* The files of this node's certificates. */
#include "host/certificate/files.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/certificate/v1/certificate.msg.h"
#include "io/fs.h"
#include "pure/text.h"

#define SPARE   "own-certificate.pem" /* certificate and key */
#define PENDING "next-certificate.pem"
#define ORIGINS "certificate-origins" /* lines of fingerprint and origin, the newest first */

enum { PEM_MAX_BYTES = 1 << 17, ORIGIN_LINE_MAX = 128 };

enum atl_code compute_host_lock_certificates(struct compute_host *host, int *ret_fd, struct atl_error *err)
{
    return compute_host_lock(host, "certificate", 5 * ATL_SECOND, ret_fd, err);
}

/* The gateway owns the folder, so a file there may be anything. */
static char *read_served(struct compute_host *host, const char *name, int flags)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_fs_read_options options = {.open_flags = flags | O_NONBLOCK};
    return atl_arena_strdup(host->arena,
                            atl_fs_read(atl_arena_format(host->arena, "%s/gateway/%s", host->state_dir, name),
                                        PEM_MAX_BYTES, &options, &text, NULL) == ATL_OK
                                ? text.data
                                : "");
}

static Atoll__Certificate__V1__Certificate *describe_own(struct compute_host *host, const char *chain,
                                                         const char *authority)
{
    Atoll__Certificate__V1__Certificate *row = compute_host_describe_certificate(chain, host->arena);
    if (row == NULL)
        return NULL;
    row->filename = atl_arena_strdup(host->arena, "pve-ssl.pem");
    row->origin =
        atl_arena_strdup(host->arena, compute_host_is_signed_by(chain, chain) ? "self-signed" : "other");
    if (compute_host_is_signed_by(chain, authority))
        row->origin = atl_arena_strdup(host->arena, "own-ca");
    pb_certificate_certificate_set_active(row, false);
    return row;
}

Atoll__Certificate__V1__Certificate *compute_host_read_active(struct compute_host *host,
                                                              const char *authority)
{
    Atoll__Certificate__V1__Certificate *row =
        describe_own(host, read_served(host, "cert.pem", 0), authority);
    if (row == NULL)
        return NULL;
    row->active = true;
    const char *line =
        strstr(compute_host_read_optional(host, compute_host_state_path(host, ORIGINS)), row->fingerprint);
    if (line != NULL) {
        row->filename = atl_arena_strdup(host->arena, "pveproxy-ssl.pem");
        row->origin = atl_arena_strdup(
            host->arena, atl_text_begins(line + strlen(row->fingerprint), " acme") ? "acme" : "uploaded");
    }
    return row;
}

static bool serves_custom(struct compute_host *host)
{
    const Atoll__Certificate__V1__Certificate *active = compute_host_read_active(host, "");
    return active != NULL && strcmp(active->filename, "pveproxy-ssl.pem") == 0;
}

Atoll__Certificate__V1__Certificate *compute_host_read_spare(struct compute_host *host, const char *authority)
{
    return serves_custom(host)
               ? describe_own(host, compute_host_read_optional(host, compute_host_state_path(host, SPARE)),
                              authority)
               : NULL;
}

enum atl_code compute_host_read_pair(struct compute_host *host, struct compute_host_pair *ret_pair,
                                     struct atl_error *err)
{
    struct compute_host_pair pair = {read_served(host, "cert.pem", O_NOFOLLOW),
                                     read_served(host, "key.pem", O_NOFOLLOW)};
    if (pair.chain[0] == '\0' || pair.key[0] == '\0')
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cert.pem or key.pem in %s/gateway is missing or a link, so another program manages "
                        "the certificate",
                        host->state_dir);
    *ret_pair = pair;
    return ATL_OK;
}

static enum atl_code write_served(struct compute_host *host, const char *name, const char *text, mode_t mode,
                                  struct atl_error *err)
{
    struct stat folder;
    const char *path = atl_arena_format(host->arena, "%s/gateway/%s", host->state_dir, name);
    ATL_TRY(compute_host_write_file(path, text, mode, err));
    if (stat(atl_arena_format(host->arena, "%s/gateway", host->state_dir), &folder) != 0 ||
        lchown(path, folder.st_uid, folder.st_gid) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot give '%s' to the gateway: %s", path, strerror(errno));
    return ATL_OK;
}

static enum atl_code write_joined(struct compute_host *host, const char *name,
                                  const struct compute_host_pair *pair, struct atl_error *err)
{
    return compute_host_write_file(compute_host_state_path(host, name),
                                   atl_arena_format(host->arena, "%s\n%s", pair->chain, pair->key), 0600,
                                   err);
}

static enum atl_code read_joined(struct compute_host *host, const char *name,
                                 struct compute_host_pair *ret_pair, struct atl_error *err)
{
    ret_pair->chain = ret_pair->key = compute_host_read_optional(host, compute_host_state_path(host, name));
    return compute_host_check_pair(ret_pair, host->arena, err);
}

static enum atl_code serve_pair(struct compute_host *host, const struct compute_host_pair *pair,
                                struct atl_error *err)
{
    ATL_TRY(write_joined(host, PENDING, pair, err));
    ATL_TRY(write_served(host, "key.pem", pair->key, 0600, err));
    ATL_TRY(write_served(host, "cert.pem", pair->chain, 0644, err));
    (void)unlink(compute_host_state_path(host, PENDING));
    return ATL_OK;
}

enum atl_code compute_host_finish_installation(struct compute_host *host, struct atl_error *err)
{
    struct compute_host_pair pair;
    return read_joined(host, PENDING, &pair, NULL) == ATL_OK ? serve_pair(host, &pair, err) : ATL_OK;
}

enum atl_code compute_host_install_custom(struct compute_host *host, const struct compute_host_pair *pair,
                                          const char *origin, struct atl_error *err)
{
    struct compute_host_pair old;
    ATL_TRY(compute_host_finish_installation(host, err));
    ATL_TRY(compute_host_read_pair(host, &old, err));
    if (!serves_custom(host))
        ATL_TRY(write_joined(host, SPARE, &old, err));
    /* The old line stays, so that the origin is known whichever certificate an interruption leaves. */
    const char *path = compute_host_state_path(host, ORIGINS);
    const char *fingerprint = compute_host_describe_certificate(pair->chain, host->arena)->fingerprint;
    ATL_TRY(
        compute_host_write_file(path,
                                atl_arena_format(host->arena, "%s %s\n%.*s", fingerprint, origin,
                                                 4 * ORIGIN_LINE_MAX, compute_host_read_optional(host, path)),
                                0600, err));
    return serve_pair(host, pair, err);
}

enum atl_code compute_host_install_own(struct compute_host *host, const struct compute_host_pair *pair,
                                       struct atl_error *err)
{
    struct compute_host_pair old;
    ATL_TRY(compute_host_finish_installation(host, err));
    ATL_TRY(compute_host_read_pair(host, &old, err));
    return serves_custom(host) ? write_joined(host, SPARE, pair, err) : serve_pair(host, pair, err);
}

enum atl_code compute_host_restore_own(struct compute_host *host, struct atl_error *err)
{
    struct compute_host_pair pair;
    if (!serves_custom(host))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the node has no uploaded or ordered certificate");
    if (read_joined(host, SPARE, &pair, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the node's own certificate is damaged; run 'atoll certificate issue' first");
    ATL_TRY(serve_pair(host, &pair, err));
    (void)unlink(compute_host_state_path(host, ORIGINS));
    return ATL_OK;
}
