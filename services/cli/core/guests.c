/* Finds the guests that a command names. */
#include "core/guests.h"

#include "atoll/backup/v1/inventory.atl.h"
#include "atoll/bin/v1/bin.atl.h"
#include "core/everyday.h"
#include "core/suggest.h"
#include "core/view.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"
#include "pure/formats/json_read.h"

#define SEPARATORS ",; "

struct search {
    const struct cli_args *args;
    json_object *guests;
    struct atl_arena *arena;
    struct atl_error *err;
};

static const char *text_at(json_object *guest, const char *key)
{
    return json_object_get_string(atl_json_get(guest, key)) ?: "";
}

static bool is_container(json_object *guest)
{
    return strcmp(text_at(guest, "type"), "lxc") == 0;
}

const char *cli_guest_label(json_object *guest, struct atl_arena *arena)
{
    const char *name = text_at(guest, "name");
    const char *label =
        atl_arena_format(arena, "%s %s", is_container(guest) ? "container" : "VM", text_at(guest, "vmid"));
    struct atl_error clean; /* without control characters */
    (void)atl_fail(&clean, ATL_E_INVALID, NULL, "%s (%s)", label, name);
    return name[0] == '\0' || strcmp(name, label) == 0 ? label : atl_arena_strdup(arena, clean.text);
}

const char *cli_wanted_type(const struct cli_args *args)
{
    const char *path = args->command->rpc->path ?: "";
    if (args->ct_command != NULL && args->ct_command != args->command)
        return NULL;
    if (atl_text_is(args->command->noun, "qemu") || strstr(path, "/qemu/{vmid}") != NULL)
        return "qemu";
    return atl_text_is(args->command->noun, "lxc") || strstr(path, "/lxc/{vmid}") != NULL ? "lxc" : NULL;
}

static bool has_wanted_type(const struct cli_args *args, json_object *guest)
{
    const char *wanted = cli_wanted_type(args);
    return wanted == NULL || strcmp(wanted, text_at(guest, "type")) == 0;
}

enum atl_code cli_guest_check_kind(const struct cli_args *args, json_object *guest, const char *word,
                                   struct atl_error *err)
{
    if (args->is_link || atl_text_is(args->noun, "api") || has_wanted_type(args, guest))
        return ATL_OK;
    const char *kind = is_container(guest) ? "container" : "virtual machine";
    const char *noun = is_container(guest) ? "ct" : "vm";
    if (atl_text_is(args->command->noun, "firewall"))
        return atl_fail(err, ATL_E_ABSENT, "vmid", "%s is a %s; use atoll firewall %s", word, kind, noun);
    return atl_fail(err, ATL_E_ABSENT, "vmid", "%s is a %s; use atoll %s", word, kind, noun);
}

static enum atl_code refuse_unknown(const struct search *search, const char *word)
{
    struct cli_nearest nearest = {.typed = word};
    for (size_t i = 0; !cli_is_id(word) && i < atl_json_length(search->guests); i++) {
        json_object *guest = atl_json_at(search->guests, i);
        if (strcmp(text_at(guest, "display-name"), word) == 0)
            nearest = (struct cli_nearest){.typed = word, .word = text_at(guest, "name")};
        else if (has_wanted_type(search->args, guest))
            cli_nearest_offer(&nearest, text_at(guest, "name"));
    }
    if (nearest.word != NULL)
        return atl_fail(search->err, ATL_E_ABSENT, "vmid", "there is no guest '%s'; did you mean '%s'?", word,
                        nearest.word);
    if (search->args->meant != NULL && atl_text_is(cli_args_value(search->args, "vmid"), word))
        return atl_fail(search->err, ATL_E_ABSENT, "vmid", "there is no guest '%s'; did you mean 'atoll %s'?",
                        word, search->args->meant);
    return atl_fail(search->err, ATL_E_ABSENT, "vmid",
                    "there is no guest '%s'; 'atoll list' shows your guests", word);
}

static enum atl_code find_guest(const struct search *search, const char *word, json_object **ret_guest)
{
    ATL_BUF_AT_EXIT struct atl_buf candidates = {0};
    json_object *found = NULL;
    json_object *of_other_kind = NULL;
    size_t count = 0;
    for (size_t i = 0; word[0] != '\0' && i < atl_json_length(search->guests); i++) {
        json_object *guest = atl_json_at(search->guests, i);
        if (strcmp(text_at(guest, cli_is_id(word) ? "vmid" : "name"), word) != 0)
            continue;
        if (!has_wanted_type(search->args, guest)) {
            of_other_kind = guest;
            continue;
        }
        found = guest;
        atl_buf_printf(&candidates, "%s%s (%s on %s)", count++ > 0 ? ", " : "", text_at(guest, "vmid"),
                       is_container(guest) ? "container" : "VM", text_at(guest, "node"));
    }
    if (count > 1)
        return atl_fail(search->err, ATL_E_INVALID, "vmid", "%zu guests are named '%s'; use an id: %s", count,
                        word, candidates.data);
    if (found == NULL && of_other_kind != NULL)
        ATL_TRY(cli_guest_check_kind(search->args, of_other_kind, word, search->err));
    if (found == NULL)
        return refuse_unknown(search, word);
    *ret_guest = found;
    return ATL_OK;
}

/* --- names in parameters --- */

/* The id of a new guest, or of one in another cluster, cannot be looked up. */
static bool is_foreign(const struct cli_args *args, const char *name)
{
    const struct cli_command *command = args->command;
    if (atl_text_is(command->noun, "site"))
        return strcmp(name, "vmid") != 0 || cli_args_value(args, "from") != NULL;
    return atl_text_is(command->noun, "import") || atl_text_is(command->noun, "recovery") ||
           strcmp(name, "newid") == 0 || cli_is_launch(command->rpc) ||
           atl_text_is(command->verb, "next-id show") ||
           (cli_wanted_type(args) != NULL && atl_text_is(command->verb, "create"));
}

static const char *format_of(const struct cli_args *args, const struct atl_param *param)
{
    const struct atl_field *field = cli_command_field(args->command, param->name);
    return field != NULL && field->format != NULL ? field->format : "";
}

static bool takes_names(const struct cli_args *args, size_t index)
{
    const char *format = format_of(args, &args->params[index]);
    return (atl_text_begins(format, "pve-vmid") || atl_text_begins(format, "pve-ha-resource-")) &&
           !args->reads_text[index] && !is_foreign(args, args->params[index].name);
}

/* "vm:100" is the id of a resource of high availability. */
static bool is_name(const char *word, size_t length)
{
    return strspn(word, "0123456789") < length && memchr(word, ':', length) == NULL;
}

static bool has_name(const char *value)
{
    for (; *value != '\0'; value += strspn(value, SEPARATORS)) {
        if (is_name(value, strcspn(value, SEPARATORS)))
            return true;
        value += strcspn(value, SEPARATORS);
    }
    return false;
}

bool cli_names_are_used(const struct cli_args *args)
{
    if (args->command == NULL || args->is_link || atl_text_is(args->noun, "api"))
        return false;
    for (size_t i = 0; i < args->count; i++)
        if (takes_names(args, i) && has_name(args->params[i].value))
            return true;
    return args->ct_command != NULL && args->ct_command != args->command;
}

static enum atl_code replace_in(const struct search *search, struct atl_param *param)
{
    ATL_BUF_AT_EXIT struct atl_buf ids = {0};
    const char *format = format_of(search->args, param);
    const char *separators = atl_text_ends(format, "-list") ? SEPARATORS : "";
    for (const char *at = param->value + strspn(param->value, separators); *at != '\0';
         at += strspn(at, separators)) {
        const char *word = atl_arena_strndup(search->arena, at, strcspn(at, separators));
        json_object *guest = NULL;
        at += strlen(word);
        if (is_name(word, strlen(word)))
            ATL_TRY(find_guest(search, word, &guest));
        atl_buf_text(&ids, ids.length > 0 ? "," : "");
        if (guest != NULL && atl_text_begins(format, "pve-ha-resource-"))
            atl_buf_text(&ids, is_container(guest) ? "ct:" : "vm:");
        atl_buf_text(&ids, guest != NULL ? text_at(guest, "vmid") : word);
    }
    param->value = atl_arena_strdup(search->arena, ids.data ?: "");
    return ATL_OK;
}

static const struct cli_command *command_for(const struct cli_args *args, json_object *guest)
{
    return args->ct_command != NULL && is_container(guest) ? args->ct_command : args->command;
}

static void choose_kind(struct cli_args *args, json_object *guest)
{
    args->command = command_for(args, guest);
    args->ct_command = NULL;
    args->noun = is_container(guest) ? "ct" : "vm";
}

static enum atl_code check_options(const struct search *search, json_object *guest)
{
    const struct cli_args *args = search->args;
    for (size_t i = 0; args->ct_command != NULL && i < args->count; i++)
        if (cli_command_field(command_for(args, guest), args->params[i].name) == NULL)
            return atl_fail(search->err, ATL_E_INVALID, args->params[i].name,
                            "--%s is only for %s, not for %s", args->params[i].name,
                            is_container(guest) ? "virtual machines" : "containers",
                            cli_guest_label(guest, search->arena));
    return ATL_OK;
}

enum atl_code cli_names_replace(struct cli_args *args, json_object *guests, struct atl_arena *arena,
                                struct atl_error *err)
{
    const struct search search = {.args = args, .guests = guests, .arena = arena, .err = err};
    for (size_t i = 0; i < args->count; i++)
        if (takes_names(args, i) && has_name(args->params[i].value))
            ATL_TRY(replace_in(&search, &args->params[i]));
    if (args->ct_command == NULL)
        return ATL_OK;
    json_object *guest = NULL;
    ATL_TRY(find_guest(&search, cli_args_value(args, "vmid") ?: "", &guest));
    for (size_t i = 0; is_container(guest) && i < args->count; i++)
        if (strcmp(args->params[i].name, "name") == 0)
            args->params[i].name = "hostname";
    ATL_TRY(check_options(&search, guest));
    choose_kind(args, guest);
    return ATL_OK;
}

/* --- names of deleted guests --- */

/* Both kinds of ids are digits, with an optional suffix: "104-b5436a71". */
static bool is_former_name(const char *word)
{
    const size_t digits = word != NULL ? strspn(word, "0123456789") : 0;
    return word != NULL && word[digits] != '\0' && (digits == 0 || word[digits] != '-');
}

const struct atl_rpc *cli_former_name_list(const struct cli_args *args)
{
    if (args->command == NULL || args->is_link || atl_text_is(args->noun, "api"))
        return NULL;
    if (args->command->rpc == &atl_rpc_bin_v1_Bin_Restore && is_former_name(cli_args_value(args, "entry")))
        return &atl_rpc_bin_v1_Bin_ListEntries;
    const bool takes_guest =
        cli_lists_backups(args) || args->command->rpc == &atl_rpc_backup_v1_DeletedGuests_BringBack;
    return takes_guest && is_former_name(cli_args_value(args, "guest"))
               ? &atl_rpc_backup_v1_Inventory_ListGuests
               : NULL;
}

enum atl_code cli_former_name_replace(struct cli_args *args, json_object *rows, struct atl_arena *arena,
                                      struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf ids = {0};
    const bool is_bin = args->command->rpc == &atl_rpc_bin_v1_Bin_Restore;
    const char *key = is_bin ? "entry" : "guest";
    const char *list = is_bin ? "bin list" : "backup guest list";
    const char *name = cli_args_value(args, key);
    size_t count = 0;
    for (size_t i = 0; i < atl_json_length(rows); i++)
        if (strcmp(text_at(atl_json_at(rows, i), "name"), name) == 0)
            atl_buf_printf(&ids, "%s%s", count++ > 0 ? ", " : "", text_at(atl_json_at(rows, i), key));
    if (count == 0)
        return atl_fail(err, ATL_E_ABSENT, key, "'atoll %s' has no guest '%s'", list, name);
    if (count > 1)
        return atl_fail(err, ATL_E_INVALID, key, "'atoll %s' has %zu guests named '%s'; use an id: %s", list,
                        count, name, ids.data);
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, key) == 0)
            args->params[i].value = atl_arena_strdup(arena, ids.data);
    return ATL_OK;
}

/* --- several guests --- */

static void add_guest(struct cli_selection *selection, json_object *guest)
{
    for (size_t i = 0; i < selection->count; i++)
        if (selection->guests[i] == guest)
            return;
    selection->guests[selection->count++] = guest;
}

/* A tag never selects a template. With --node, it selects only the guests of that node. */
static enum atl_code select_by_tag(const struct search *search, struct cli_selection *selection)
{
    const struct cli_args *args = search->args;
    for (size_t i = 0; i < atl_json_length(search->guests); i++) {
        json_object *guest = atl_json_at(search->guests, i);
        if (has_wanted_type(args, guest) && atl_json_number(guest, "template") == 0 &&
            (args->node == NULL || strcmp(args->node, text_at(guest, "node")) == 0) &&
            cli_list_has(text_at(guest, "tags"), args->tag))
            add_guest(selection, guest);
    }
    if (selection->count > 0)
        return ATL_OK;
    return atl_fail(search->err, ATL_E_ABSENT, "tag", "no %s has the tag '%s'",
                    cli_wanted_type(args) == NULL               ? "guest"
                    : strcmp(cli_wanted_type(args), "lxc") == 0 ? "container"
                                                                : "virtual machine",
                    args->tag);
}

enum atl_code cli_batch_select(const struct cli_args *args, json_object *guests, struct atl_arena *arena,
                               struct cli_selection *ret_selection, struct atl_error *err)
{
    const struct search search = {.args = args, .guests = guests, .arena = arena, .err = err};
    struct cli_selection selection = {.guests =
                                          atl_arena_array(arena, json_object *, atl_json_length(guests) + 1)};
    if (args->tag != NULL)
        ATL_TRY(select_by_tag(&search, &selection));
    for (size_t i = 0; i < args->count; i++) {
        json_object *guest = NULL;
        if (strcmp(args->params[i].name, "vmid") != 0)
            continue;
        ATL_TRY(find_guest(&search, args->params[i].value, &guest));
        add_guest(&selection, guest);
    }
    for (size_t i = 0; i < selection.count; i++)
        ATL_TRY(check_options(&search, selection.guests[i]));
    *ret_selection = selection;
    return ATL_OK;
}

bool cli_batch_lacks_confirmation(const struct cli_args *args, const struct cli_selection *selection)
{
    const bool is_several = selection->count > 1 || args->tag != NULL;
    return cli_action_of(args)->deletes && is_several && !args->is_confirmed &&
           !atl_preview_is_chosen(args->command->rpc, args->params, args->count);
}

void cli_batch_command(const struct cli_args *args, json_object *guest, struct atl_arena *arena,
                       struct cli_args *ret_one)
{
    *ret_one = *args;
    choose_kind(ret_one, guest);
    ret_one->count = 0;
    for (size_t i = 0; i < args->count && ret_one->count + 2 < CLI_PARAMS_MAX; i++)
        if (strcmp(args->params[i].name, "vmid") != 0)
            ret_one->params[ret_one->count++] = args->params[i];
    ret_one->params[ret_one->count++] =
        (struct atl_param){"vmid", atl_arena_strdup(arena, text_at(guest, "vmid"))};
    ret_one->params[ret_one->count++] =
        (struct atl_param){"node", args->node ?: atl_arena_strdup(arena, text_at(guest, "node"))};
}
