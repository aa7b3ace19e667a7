/* Watches the certificate by polling, which also sees changes behind symbolic links. */
#include "cert_watch.h"

#include <errno.h>
#include <sys/stat.h>

#include "io/log.h"
#include "pure/base/fnv.h"
#include "tls/cert.h"

constexpr int TRIES = 5;

constexpr atl_ns PERIOD = ATL_SECOND;

/* Changes with the file's content, owner and mode. */
static uint64_t mix_file(uint64_t stamp, const char *path)
{
    struct stat status = {0};
    int error = stat(path, &status) == 0 ? 0 : errno;
    const int64_t attributes[] = {error, (int64_t)status.st_ino, status.st_size, status.st_ctim.tv_sec,
                                  status.st_ctim.tv_nsec};
    uint8_t bytes[sizeof attributes]; /* clang-tidy 14 cannot follow byte reads of an integer array */
    memcpy(bytes, attributes, sizeof bytes);
    return atl_fnv64(stamp, bytes, sizeof bytes);
}

static void detect_changes(struct gateway_cert_watch *watch)
{
    uint64_t stamp = mix_file(mix_file(1, watch->cert_file), watch->key_file);
    if (stamp != watch->stamp)
        watch->tries_left = TRIES;
    watch->stamp = stamp;
}

static bool write_pair(FILE *file, const void *http)
{
    return atl_http_server_write_certificate(http, file);
}

static enum atl_code load_certificate(struct gateway_cert_watch *watch, struct atl_error *err)
{
    watch->tries_left--;
    struct atl_error why;
    const enum atl_code code =
        atl_http_server_load_certificate(watch->http, watch->cert_file, watch->key_file, &why);
    if (code == ATL_E_DENIED)
        return atl_fail(
            err, ATL_E_IO, NULL,
            "%s. Put a copy there that belongs to the gateway's user (chown atoll-gateway), not a "
            "link into a folder of root",
            why.text);
    if (code != ATL_OK)
        return atl_fail_as(err, code, why.field, why.text, why.coding);

    watch->tries_left = 0;
    atl_log(ATL_INFO, "certificate-loaded", "using the certificate '%s'", watch->cert_file);
    if (atl_cert_write(watch->last_good_file, 0600, write_pair, watch->http, &why) != ATL_OK)
        atl_log(ATL_WARNING, "certificate-not-saved", "cannot save a fallback copy of the certificate: %s",
                why.text);
    return ATL_OK;
}

static void log_load_failure(const struct gateway_cert_watch *watch, const struct atl_error *why)
{
    if (watch->tries_left == TRIES - 1)
        atl_log(ATL_WARNING, "certificate-unusable", "%s. The previous certificate stays in use", why->text);
    else if (watch->tries_left == 0)
        atl_log(ATL_ERROR, "certificate-unusable",
                "%s. Tried %d times; the previous certificate stays in use until the files change", why->text,
                TRIES);
}

static void on_timer(void *user)
{
    struct gateway_cert_watch *watch = user;
    struct atl_error why;
    detect_changes(watch);
    if (watch->tries_left > 0 && load_certificate(watch, &why) != ATL_OK)
        log_load_failure(watch, &why);
}

enum atl_code gateway_cert_watch_init(struct gateway_cert_watch *watch, struct atl_error *err)
{
    struct atl_error why;
    detect_changes(watch);
    if (load_certificate(watch, &why) != ATL_OK) {
        if (atl_http_server_load_certificate(watch->http, watch->last_good_file, watch->last_good_file,
                                             NULL) != ATL_OK)
            return atl_fail_as(err, why.code, NULL, why.text, why.coding);
        log_load_failure(watch, &why);
    }
    watch->timer = atl_loop_timer(watch->loop, PERIOD, PERIOD, on_timer, watch);
    return ATL_OK;
}

void gateway_cert_watch_done(struct gateway_cert_watch *watch)
{
    atl_timer_free(ATL_STEAL(watch->timer));
}
