/* Adds and deletes the TXT record for the challenge dns-01. Credentials stay out of arguments and logs. */
#include <unistd.h>

#include "certificate/acme.h"
#include "core/dns_api.h"
#include "core/text.h"
#include "io/process.h"
#include "io/search_path.h"
#include "pure/formats/lines.h"

constexpr atl_ns TIMEOUT = 2 * ATL_MINUTE;

constexpr int OUTPUT_MAX_BYTES = 65536;
constexpr int SECRET_MIN_LENGTH = 6;
constexpr int CAUSE_LINES = 3;
constexpr int CAUSE_MAX_BYTES = 300;

/*
 * The arguments are the script, the library or "", the stem of the scratch files, the function, the record
 * and the value. acme.sh would run them, so it gets none.
 */
static const char call_script[] = "umask 077\n"
                                  "atoll_library=$1\n"
                                  "atoll_call=(\"${@:3}\")\n"
                                  ": \"${ACCOUNT_CONF_PATH:=$2.account}\" \"${DOMAIN_CONF:=$2.domain}\"\n"
                                  ": \"${HTTP_HEADER:=$2.header}\"\n"
                                  "set --\n"
                                  "[ -z \"$atoll_library\" ] || . \"$atoll_library\" >/dev/null\n"
                                  ". \"$0\" && \"${atoll_call[@]}\"";

static const char *const nsupdate[] = {"setpriv",
                                       "--reuid=65534",
                                       "--regid=65534",
                                       "--clear-groups",
                                       "--no-new-privs",
                                       "nsupdate",
                                       "-v",
                                       "-t",
                                       "30",
                                       NULL};

/* The scripts of acme.sh save credentials and the ids of records. They need these only until the deletion. */
static void remove_scratch(const char *stem, struct atl_arena *arena)
{
    static const char *const endings[] = {"account", "domain", "header"};
    for (size_t i = 0; i < ATL_COUNT(endings); i++)
        (void)unlink(atl_arena_format(arena, "%s.%s", stem, endings[i]));
}

/* Joins the last lines, where scripts name the cause of a failure. */
static const char *join_last_lines(char *text, struct atl_arena *arena)
{
    const char *joined = NULL;
    for (size_t i = 0; i < CAUSE_LINES && *(text = atl_text_trim(text)) != '\0'; i++) {
        char *end = strrchr(text, '\n');
        const char *line = end != NULL ? end + 1 : text;
        if (joined != NULL && strlen(joined) + strlen(line) > CAUSE_MAX_BYTES)
            break;
        joined =
            joined != NULL ? atl_arena_format(arena, "%s; %s", line, joined) : atl_arena_strdup(arena, line);
        *(end ?: text) = '\0';
    }
    return joined ?: "it gives no reason";
}

enum atl_code node_change_record(struct atl_oneshot *call,
                                 const Atoll__Certificate__V1__PluginSettings *plugin, bool adds,
                                 const char *record, const char *value, struct atl_error *err)
{
    struct atl_error why = {0};
    struct atl_list variables;
    struct atl_list secrets = {0};
    char *update = NULL;
    ATL_TRY(node_parse_variables(plugin->data, call->arena, &variables, err));

    const char **env = atl_arena_array(call->arena, const char *, variables.count + 1);
    for (size_t i = 0; i < variables.count; i++) {
        env[i] = variables.items[i];
        const char *secret = strchr(env[i], '=') + 1;
        if (strlen(secret) >= SECRET_MIN_LENGTH)
            atl_list_add(&secrets, secret, call->arena);
    }

    const struct node_dns_script found = node_find_dns_script(call, plugin->api);
    if (found.path == NULL && strcmp(plugin->api, "nsupdate") != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s",
                        node_name_missing_script(call->node, plugin->api, call->arena));
    const char *scratch = node_state_path(call, "acme-dns");
    if (adds)
        remove_scratch(scratch, call->arena);
    const char *const script[] = {
        "bash",
        "-c",
        call_script,
        found.path,
        found.library ?: "",
        scratch,
        atl_arena_format(call->arena, "dns_%s_%s", plugin->api, adds ? "add" : "rm"),
        record,
        value,
        NULL};
    struct atl_process_options options = {
        .argv = script, .env = env, .capture = OUTPUT_MAX_BYTES, .timeout = TIMEOUT};
    if (strcmp(plugin->api, "nsupdate") == 0) {
        ATL_TRY(node_write_update(&variables, adds, record, value, call->arena, &update, err));
        options.argv = nsupdate;
        options.input = update;
        options.input_size = strlen(update);
    }

    ATL_BUF_AT_EXIT struct atl_buf errors = {0};
    enum atl_code code = atl_process_run(&options, NULL, &errors, &why);
    if (!adds || code != ATL_OK)
        remove_scratch(scratch, call->arena);
    if (code == ATL_OK)
        return ATL_OK;
    if (options.argv == nsupdate && !atl_search_path_has("nsupdate"))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "this node has no nsupdate; install the package bind9-dnsutils");

    char *cause = node_mask_secrets(errors.length > 0 ? errors.data : why.text, &secrets, call->arena);
    return atl_fail(err, ATL_E_STATE, NULL, "the DNS API %s cannot %s %s: %s", plugin->api,
                    adds ? "add" : "delete", record, join_last_lines(cause, call->arena));
}
