/* `atoll events authorize` with ZeroMQ certificate files. czmq's zcert reads and writes their format. */
#include "cli.h"

#include <czmq.h>
#include <sys/mman.h>

#include "core/text.h"
#include "io/fs.h"
#include "io/lazy.h"

#define LIBCZMQ "libczmq.so.4"
/* NOLINTBEGIN(readability-identifier-naming): the library defines the names */
#define zcert_destroy      ATL_LAZY(LIBCZMQ, zcert_destroy)
#define zcert_load         ATL_LAZY(LIBCZMQ, zcert_load)
#define zcert_new          ATL_LAZY(LIBCZMQ, zcert_new)
#define zcert_new_from     ATL_LAZY(LIBCZMQ, zcert_new_from)
#define zcert_public_txt   ATL_LAZY(LIBCZMQ, zcert_public_txt)
#define zcert_save_public  ATL_LAZY(LIBCZMQ, zcert_save_public)
#define zcert_save_secret  ATL_LAZY(LIBCZMQ, zcert_save_secret)
#define zsys_set_logstream ATL_LAZY(LIBCZMQ, zsys_set_logstream)
/* NOLINTEND(readability-identifier-naming) */

constexpr int KEY_BYTES = 32;
constexpr int KEY_TEXT_LENGTH = 40;
constexpr int CERTIFICATE_MAX = 65536;

/* The files that --save-cert writes. Without a new key pair, it writes only the first. */
enum file { SERVER_FILE, PUBLIC_FILE, SECRET_FILE, FILES };
static const char *const suffixes[FILES] = {
    [SERVER_FILE] = "_server", [PUBLIC_FILE] = "", [SECRET_FILE] = "_secret"};

struct authorization {
    struct cli_args *args;
    struct atl_arena *arena;
    size_t created_count; /* of the files, in their order */
};

static void free_certificate(zcert_t **certificate)
{
    if (*certificate != NULL)
        zcert_destroy(certificate);
}
#define CERTIFICATE_AT_EXIT ATL_CLEANUP(free_certificate)

/* zcert takes only paths, and reports neither why a file is unreadable nor a full disk. So it gets memory
 * files. */
static const char *path_of_fd(int fd, struct atl_arena *arena)
{
    return atl_arena_format(arena, "/proc/self/fd/%d", fd);
}

static bool has_public_key(const struct cli_args *args)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "public-key") == 0)
            return true;
    return false;
}

static enum atl_code set_public_key(struct authorization *op, zcert_t *certificate, struct atl_error *err)
{
    if (op->args->count == CLI_PARAMS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "public-key", "too many parameters");
    op->args->params[op->args->count++] = (struct atl_param){
        .name = "public-key", .value = atl_arena_strdup(op->arena, zcert_public_txt(certificate))};
    return ATL_OK;
}

static enum atl_code load_public_key(struct authorization *op, struct atl_error *err)
{
    const char *path = op->args->load_cert;
    if (has_public_key(op->args))
        return atl_fail(err, ATL_E_INVALID, "load-cert", "give either --load-cert or --public-key");
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(cli_input_read(path, &bytes, err));
    struct atl_warnings warnings = {.arena = op->arena, .file = cli_input_name(path)};
    const char *text = cli_text_value(bytes.data, bytes.length, &warnings);
    if (text == NULL)
        return atl_fail(err, ATL_E_INVALID, "load-cert", "%s", warnings.items[warnings.count - 1].text);
    if (strlen(text) > CERTIFICATE_MAX)
        return atl_fail(err, ATL_E_INVALID, "load-cert", "%s is too large for a certificate", warnings.file);
    ATL_CLOSE_AT_EXIT int fd = memfd_create("certificate", MFD_CLOEXEC);
    if (fd < 0 || !atl_write_all(fd, text, strlen(text)))
        return atl_fail(err, ATL_E_IO, "load-cert", "cannot copy %s: %s", warnings.file, strerror(errno));
    zsys_set_logstream(stderr); /* czmq names the line of a syntax error, by default on standard output */
    CERTIFICATE_AT_EXIT zcert_t *certificate = zcert_load(path_of_fd(fd, op->arena));
    /* zcert does not refuse a malformed key. It returns another one. */
    if (certificate == NULL || strstr(text, zcert_public_txt(certificate)) == NULL)
        return atl_fail(
            err, ATL_E_INVALID, "load-cert",
            "%s is not a ZeroMQ certificate: it needs a section 'curve' with a 'public-key' of 40 characters",
            warnings.file);
    return set_public_key(op, certificate, err);
}

static const char *path_of_file(const struct authorization *op, enum file file)
{
    return atl_arena_format(op->arena, "%s%s", op->args->save_cert, suffixes[file]);
}

/* Creates the empty files before the call, so that a wrong path leaves no authorized key. */
static enum atl_code create_files(struct authorization *op, size_t count, struct atl_error *err)
{
    for (; op->created_count < count; op->created_count++) {
        const char *path = path_of_file(op, (enum file)op->created_count);
        ATL_CLOSE_AT_EXIT int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                        op->created_count == SECRET_FILE ? 0600 : 0644);
        if (fd < 0)
            return atl_fail(err, ATL_E_INVALID, "save-cert", "cannot create '%s': %s", path, strerror(errno));
    }
    return ATL_OK;
}

static enum atl_code save_file(const struct authorization *op, enum file file, zcert_t *certificate,
                               struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_CLOSE_AT_EXIT int fd = memfd_create("certificate", MFD_CLOEXEC);
    int (*save)(zcert_t *, const char *) = file == SECRET_FILE ? zcert_save_secret : zcert_save_public;
    if (fd < 0 || save(certificate, path_of_fd(fd, op->arena)) != 0 ||
        !atl_fs_read_fd(fd, CERTIFICATE_MAX, &text))
        return atl_fail(err, ATL_E_IO, "save-cert", "cannot format the certificate: %s", strerror(errno));
    const struct atl_fs_write_options options = {.open_flags = O_NOFOLLOW, .sync = true};
    return atl_fs_write(path_of_file(op, file), text.data, text.length, &options, err);
}

static enum atl_code prepare_files(struct authorization *op, struct atl_error *err)
{
    bool needs_pair = !has_public_key(op->args);
    ATL_TRY(create_files(op, needs_pair ? FILES : 1, err));
    if (!needs_pair)
        return ATL_OK;
    CERTIFICATE_AT_EXIT zcert_t *pair = zcert_new();
    if (pair == NULL)
        return atl_fail(err, ATL_E_STATE, "save-cert", "czmq cannot create a key pair");
    ATL_TRY(save_file(op, PUBLIC_FILE, pair, err));
    ATL_TRY(save_file(op, SECRET_FILE, pair, err));
    return set_public_key(op, pair, err);
}

static enum atl_code save_server_key(const struct authorization *op, const char *json, struct atl_error *err)
{
    static const uint8_t no_secret[KEY_BYTES];
    uint8_t key[KEY_BYTES];
    const char *text = cli_json_text(json, "server-key", op->arena);
    if (text == NULL || strlen(text) != KEY_TEXT_LENGTH || zmq_z85_decode(key, text) == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the answer has no valid server key");
    CERTIFICATE_AT_EXIT zcert_t *server = zcert_new_from(key, no_secret);
    return save_file(op, SERVER_FILE, server, err);
}

static enum atl_code authorize_key(struct authorization *op, const struct cli_transport *transport,
                                   struct atl_buf *ret_json, struct atl_errors *errors, struct atl_error *err)
{
    struct cli_args *args = op->args;
    if (args->load_cert != NULL)
        ATL_TRY(load_public_key(op, err));
    if (args->save_cert != NULL)
        ATL_TRY(prepare_files(op, err));
    ATL_TRY(transport->call(transport->self, args->command->rpc, args->params, args->count, ret_json, errors,
                            err));
    if (args->save_cert == NULL)
        return ATL_OK;
    op->created_count = 0; /* the key is authorized, so its files stay */
    return save_server_key(op, ret_json->data, err);
}

enum atl_code cli_certificate_authorize(struct cli_args *args, const struct cli_transport *transport,
                                        struct atl_arena *arena, struct atl_buf *ret_json,
                                        struct atl_errors *errors, struct atl_error *err)
{
    struct authorization op = {.args = args, .arena = arena};
    enum atl_code code = authorize_key(&op, transport, ret_json, errors, err);
    while (code != ATL_OK && op.created_count > 0)
        (void)unlink(path_of_file(&op, (enum file)-- op.created_count)); /* the first error is reported */
    return code;
}
