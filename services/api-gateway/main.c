/* atoll-api-gateway: options, start and stop. */
/* Security of api-gateway. Outside input: all requests of clients. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cert_watch.h"
#include "cluster.h"
#include "gateway.h"
#include "io/log.h"
#include "service/service.h"
#include "spice.h"
#include "tls/cert.h"

constexpr atl_ns DRAIN_TIME = 5 * ATL_SECOND; /* time for requests in flight when the gateway stops */

static const char *listen_at = "[::]:8006";
static const char *spice_at;  /* default: see open_spice() */
static const char *cert_file; /* default: STATE/gateway/cert.pem */
static const char *key_file;
static const char *openapi_file = "/usr/share/atoll/openapi.json";
static const char *web_folder = "/usr/share/atoll/web";
static const char *connections = "8192";
static const char *per_address = "0";
static const char *trusted_proxies = "";
static bool associate;

struct program {
    struct gateway *gateway;
    struct atl_http_server *http;
    struct gateway_spice *spice;
    struct gateway_cluster *cluster;
    char *cert_file;
    char *key_file;
    char *last_good_file;
    struct gateway_cert_watch cert_watch;
};

static void stop(void *self)
{
    struct program *program = self;
    if (program == NULL)
        return;
    if (program->http != NULL)
        atl_http_server_drain(program->http, DRAIN_TIME);
    gateway_cert_watch_done(&program->cert_watch);
    gateway_spice_close(&program->spice);
    atl_http_server_free(program->http);
    gateway_free(program->gateway);
    gateway_cluster_close(&program->cluster);
    free(program->cert_file);
    free(program->key_file);
    free(program->last_good_file);
    free(program);
}

static enum atl_code parse_number(const char *name, const char *text, size_t *ret_number,
                                  struct atl_error *err)
{
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > 6 || text[digits] != '\0')
        return atl_fail(err, ATL_E_INVALID, name, "--%s: '%s' is not a number up to 999999", name, text);
    *ret_number = strtoul(text, NULL, 10);
    return ATL_OK;
}

/* A dangling or inaccessible link counts as present: the administrator made it, and it must stay. */
static bool is_absent(const char *path)
{
    struct stat status;
    return lstat(path, &status) != 0 && errno == ENOENT;
}

/* Creates a certificate on the first start, for the names that local clients use. */
static enum atl_code ensure_certificate(struct program *program, const struct atl_program *base,
                                        struct atl_error *err)
{
    program->cert_file =
        cert_file != NULL ? atl_strdup(cert_file) : atl_format("%s/gateway/cert.pem", base->state_dir);
    program->key_file =
        key_file != NULL ? atl_strdup(key_file) : atl_format("%s/gateway/key.pem", base->state_dir);
    program->last_good_file = atl_format("%s/gateway/last-good.pem", base->state_dir);
    if (!is_absent(program->cert_file) || !is_absent(program->key_file))
        return ATL_OK;
    ATL_FREE_AT_EXIT char *names = atl_format("%s,localhost,127.0.0.1,::1", base->node);
    ATL_TRY(atl_cert_create(names, program->cert_file, program->key_file, err));
    atl_log(ATL_NOTICE, "certificate-made", "created the self-signed certificate '%s'", program->cert_file);
    return ATL_OK;
}

static enum atl_code listen_all(struct atl_http_server *http, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *all = atl_strdup(listen_at);
    char *rest = all;
    for (const char *one = strsep(&rest, ","); one != NULL; one = strsep(&rest, ",")) {
        uint16_t port = 0;
        ATL_TRY(atl_http_server_listen(http, one, &port, err));
        atl_log(ATL_INFO, "listening", "listening at %s, port %u", one, port);
    }
    return ATL_OK;
}

/*
 * By default only a gateway on the usual port 8006 takes the usual port 3128, so that several can share a
 * host. A web proxy may have that port already, which must not stop the API.
 */
static enum atl_code open_spice(struct program *program, struct atl_error *err)
{
    if (spice_at != NULL)
        return strcmp(spice_at, "none") == 0
                   ? ATL_OK
                   : gateway_spice_open(program->gateway, spice_at, &program->spice, err);
    ATL_FREE_AT_EXIT char *address = atl_strndup(listen_at, strcspn(listen_at, ","));
    char *colon = strrchr(address, ':');
    struct atl_error error = {0};
    if (colon == NULL || strcmp(colon, ":8006") != 0)
        return ATL_OK;
    (void)atl_copy(colon, sizeof ":3128", ":3128");
    if (gateway_spice_open(program->gateway, address, &program->spice, &error) != ATL_OK)
        atl_log(ATL_WARNING, "spice-proxy-off", "SPICE is not available through this node: %s", error.text);
    return ATL_OK;
}

static enum atl_code start(struct atl_program *base, void **ret_self, struct atl_error *err)
{
    struct program *program = atl_new0(struct program);
    *ret_self = program;
    struct atl_http_server_options options = {.loop = base->loop};
    ATL_TRY(parse_number("connections", connections, &options.connections_max, err));
    ATL_TRY(parse_number("connections-per-address", per_address, &options.connections_per_address, err));
    ATL_TRY(atl_http_proxies_from_text(trusted_proxies, &options.proxies, err));
    ATL_TRY(ensure_certificate(program, base, err));
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/gateway", base->state_dir);
    program->cluster = gateway_cluster_open(&(const struct gateway_cluster_options){
        .bus = base->bus, .directory = base->directory, .dir = dir, .associate = associate});
    program->gateway = gateway_new(&(struct gateway_options){.loop = base->loop,
                                                             .bus = base->bus,
                                                             .node = base->node,
                                                             .directory = base->directory,
                                                             .associate = associate,
                                                             .openapi_file = openapi_file,
                                                             .web_folder = web_folder,
                                                             .run_dir = base->run_dir,
                                                             .refusal_delay = 3 * ATL_SECOND},
                                   atl_contract);
    options.name = "pve-api-daemon/3.0";
    options.handler = gateway_handler(program->gateway);
    program->http = atl_http_server_new(&options);
    program->cert_watch = (struct gateway_cert_watch){.loop = base->loop,
                                                      .http = program->http,
                                                      .cert_file = program->cert_file,
                                                      .key_file = program->key_file,
                                                      .last_good_file = program->last_good_file};
    ATL_TRY(gateway_cert_watch_init(&program->cert_watch, err));
    ATL_TRY(open_spice(program, err));
    return listen_all(program->http, err);
}

/* atoll-api-gateway --make-cert NAMES --cert FILE --key FILE */
static int make_cert(int argc, char **argv)
{
    struct atl_error err = {0};
    if (argc != 7 || strcmp(argv[3], "--cert") != 0 || strcmp(argv[5], "--key") != 0) {
        (void)fprintf(stderr, "usage: atoll-api-gateway --make-cert NAME[,NAME...] --cert FILE --key FILE\n");
        return 2;
    }
    if (atl_cert_create(argv[2], argv[4], argv[6], &err) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "atoll-api-gateway: %s\n", err.text);
    return 1;
}

int main(int argc, char **argv)
{
    const struct atl_program_option options[] = {
        {"listen", "HOST:PORT,...", "addresses to listen on (default [::]:8006)", &listen_at, NULL},
        {"spice-listen", "HOST:PORT", "address of the SPICE proxy, or none (default: port 3128 next to 8006)",
         &spice_at, NULL},
        {"cert", "FILE", "certificate chain, PEM (default STATE/gateway/cert.pem)", &cert_file, NULL},
        {"key", "FILE", "private key, PEM (default STATE/gateway/key.pem)", &key_file, NULL},
        {"openapi", "FILE", "description of the API, served as /openapi.json", &openapi_file, NULL},
        {"web", "FOLDER", "files of the web page (default /usr/share/atoll/web)", &web_folder, NULL},
        {"connections", "NUMBER", "maximum number of connections (default 8192)", &connections, NULL},
        {"connections-per-address", "NUMBER", "maximum for one address (default: half of --connections)",
         &per_address, NULL},
        {"trusted-proxies", "ADDRESS[/BITS],...",
         "reverse proxies whose X-Forwarded-For names the client (default: none)", &trusted_proxies, NULL},
        {"associate", NULL, "this host is not a node: forward all requests to the cluster", NULL, &associate},
    };
    if (argc > 1 && strcmp(argv[1], "--make-cert") == 0)
        return make_cert(argc, argv);
    return atl_program_main(&(const struct atl_program_spec){.name = "api-gateway",
                                                             .summary = "REST over HTTPS for a node",
                                                             .options = options,
                                                             .option_count = ATL_COUNT(options),
                                                             .start = start,
                                                             .stop = stop},
                            argc, argv);
}
