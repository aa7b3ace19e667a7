/* Lists, changes and tests targets and matchers. The path of a method tells the type of its entries. */
#include "atoll/backup/v1/jobs.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "atoll/replication/v1/replication.atl.h"
#include "core/template.h"
#include "notify/notify.h"

static const struct atl_message *const table = &atl_msg_notification_v1_Entry;

enum atl_code node_read_entries(struct node_agent *host, struct node_entries *ret_entries,
                                struct atl_error *err)
{
    ATL_TRY(node_tree_read(host, "notifications.cfg", &ret_entries->file, err));
    ATL_TRY(node_tree_read(host, "priv/notifications.cfg", &ret_entries->private_file, err));
    return node_parse_entries(ret_entries->file.bytes, ret_entries->private_file.bytes, host->arena,
                              &ret_entries->sections, err);
}

static enum atl_code save(struct node_agent *host, struct node_entries *entries, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    char *text = NULL;
    char *private_text = NULL;
    atl_txn_init(&txn);
    node_format_entries(&entries->sections, host->arena, &text, &private_text);
    node_tree_put(&txn, &entries->file, text);
    node_tree_put(&txn, &entries->private_file, private_text);
    return node_tree_commit(host, &txn, err);
}

static char *find_type(struct node_agent *host)
{
    static const char mark[] = "/endpoints/";
    const char *type = strstr(host->rpc->path, mark);
    return type != NULL
               ? atl_arena_strndup(host->arena, type + strlen(mark), strcspn(type + strlen(mark), "/"))
               : atl_arena_strdup(host->arena, "matcher");
}

static const char *read_parameter(struct node_agent *host, const void *input, const char *name)
{
    return atl_message_text(host->rpc->input, input, name, host->arena);
}

static enum atl_code find_entry(struct node_agent *host, const void *input, struct node_entries *ret_entries,
                                Atoll__Notification__V1__Entry **ret_entry, struct atl_error *err)
{
    const char *name = read_parameter(host, input, "name");
    ATL_TRY(node_read_entries(host, ret_entries, err));
    *ret_entry = node_find_section(&ret_entries->sections, name);
    if (*ret_entry == NULL || strcmp((*ret_entry)->type, find_type(host)) != 0)
        return atl_fail(err, ATL_E_ABSENT, "name", "there is no %s '%s'", find_type(host), name);
    return ATL_OK;
}

static void hide_secrets(const struct node_agent *host, Atoll__Notification__V1__Entry *entry)
{
    node_hide_secrets(entry, host->arena);
    if (!host->changes_targets)
        node_mask_passwords(entry, host->arena);
}

static enum atl_code list_entries(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    struct node_entries entries;
    ATL_TRY(node_read_entries(host, &entries, err));
    Atoll__Notification__V1__EntryList *list = pb_notification_entry_list_new(host->arena);
    for (size_t i = 0; i < entries.sections.count; i++) {
        Atoll__Notification__V1__Entry *entry = (void *)entries.sections.items[i].message;
        hide_secrets(host, entry);
        if (strcmp(entry->type, find_type(host)) == 0)
            pb_notification_entry_list_add_entry(list, host->arena, NULL, entry);
    }
    host->output = &list->base;
    return ATL_OK;
}

static enum atl_code list_targets(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    struct node_entries entries;
    ATL_TRY(node_read_entries(host, &entries, err));
    Atoll__Notification__V1__TargetList *list = pb_notification_target_list_new(host->arena);
    for (size_t i = 0; i < entries.sections.count; i++) {
        Atoll__Notification__V1__Target *row = node_convert_message(
            table, entries.sections.items[i].message, &atl_msg_notification_v1_Target, host->arena);
        if (row != NULL && strcmp(row->type, "matcher") != 0)
            pb_notification_target_list_add_entry(list, host->arena, NULL, row);
    }
    host->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_entry(struct node_agent *host, const void *input, struct atl_error *err)
{
    struct node_entries entries;
    Atoll__Notification__V1__Entry *entry = NULL;
    ATL_TRY(find_entry(host, input, &entries, &entry, err));
    hide_secrets(host, entry);
    entry->digest = node_digest(host, entries.file.bytes);
    host->output = &entry->base;
    return ATL_OK;
}

static enum atl_code apply(struct node_agent *host, const void *input, struct node_entries *entries,
                           Atoll__Notification__V1__Entry *entry, struct atl_error *err)
{
    Atoll__Notification__V1__Entry *change =
        node_convert_message(host->rpc->input, input, table, host->arena);
    if (change == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the settings do not fit into notifications.cfg");
    ATL_TRY(node_merge_entry(entry, change, host->is_privileged, host->arena, err));
    ATL_TRY(node_check_entry(&entries->sections, entry, host->arena, err));
    return save(host, entries, err);
}

static enum atl_code add_entry(struct node_agent *host, const void *input, struct atl_error *err)
{
    struct node_entries entries;
    const char *name = read_parameter(host, input, "name");
    ATL_TRY(node_read_entries(host, &entries, err));
    if (node_find_section(&entries.sections, name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "name", "a target or matcher '%s' already exists", name);
    Atoll__Notification__V1__Entry *entry = pb_notification_entry_new(host->arena);
    entry->type = find_type(host);
    node_add_section(&entries.sections, name, &entry->base, host->arena);
    return apply(host, input, &entries, entry, err);
}

static enum atl_code set_entry(struct node_agent *host, const void *input, struct atl_error *err)
{
    struct node_entries entries;
    Atoll__Notification__V1__Entry *entry = NULL;
    const struct atl_message *settings = host->rpc->input->fields[1].sub;
    ATL_TRY(find_entry(host, input, &entries, &entry, err));
    ATL_TRY(node_check_digest(entries.file.bytes, read_parameter(host, input, "digest"), err));
    ATL_TRY(node_delete_settings(table, &entry->base, settings, read_parameter(host, input, "delete"), err));
    return apply(host, input, &entries, entry, err);
}

static enum atl_code remove_entry(struct node_agent *host, const void *input, struct atl_error *err)
{
    struct node_entries entries;
    Atoll__Notification__V1__Entry *entry = NULL;
    ATL_TRY(find_entry(host, input, &entries, &entry, err));
    for (size_t i = 0; i < entries.sections.count && strcmp(entry->origin, "user-created") == 0; i++) {
        const Atoll__Notification__V1__Entry *matcher = (const void *)entries.sections.items[i].message;
        for (size_t k = 0; k < matcher->n_target; k++)
            if (strcmp(matcher->target[k], entry->name) == 0)
                return atl_fail(err, ATL_E_STATE, "name", "the matcher '%s' uses the target", matcher->name);
    }
    node_remove_section(&entries.sections, entry->name);
    return save(host, &entries, err);
}

static enum atl_code test_target(struct node_agent *host, const void *input, struct atl_error *err)
{
    const Atoll__Notification__V1__NameRequest *in = input;
    struct node_entries entries;
    struct atl_error why = {0};
    ATL_TRY(node_read_entries(host, &entries, err));
    const Atoll__Notification__V1__Entry *target = node_find_section(&entries.sections, in->name);
    if (target == NULL || strcmp(target->type, "matcher") == 0)
        return atl_fail(err, ATL_E_ABSENT, "name", "there is no target '%s'", in->name);
    const char *body = atl_arena_format(host->arena, "Node %s has sent this test to the target '%s'.\n",
                                        host->node, in->name);
    Atoll__Notification__V1__Message message = pb_notification_message();
    message.id = atl_arena_format(host->arena, "test %s %" PRId64, host->node, atl_clock_monotonic());
    message.title = atl_arena_strdup(host->arena, "Test notification");
    message.severity = atl_arena_strdup(host->arena, "info");
    pb_notification_message_set_time(&message, atl_clock_wall_seconds());
    pb_notification_message_set_body(&message, body, strlen(body));
    if (node_send_message(host, target, &message, &why) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "Could not test target: could not notify via endpoint(s): %s: %s", in->name,
                        why.text);
    return ATL_OK;
}

static enum atl_code list_fields(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    (void)err;
    Atoll__Notification__V1__FieldList *list = pb_notification_field_list_new(host->arena);
    for (const char *const *name = node_field_names; *name != NULL; name++) {
        Atoll__Notification__V1__FieldRow *row = pb_notification_field_row_new(host->arena);
        row->name = atl_arena_strdup(host->arena, *name);
        pb_notification_field_list_add_entry(list, host->arena, NULL, row);
    }
    host->output = &list->base;
    return ATL_OK;
}

static void add_value(struct node_agent *host, Atoll__Notification__V1__FieldValueList *list,
                      const char *field, const char *value)
{
    Atoll__Notification__V1__FieldValue *row = pb_notification_field_value_new(host->arena);
    row->field = atl_arena_strdup(host->arena, field);
    row->value = atl_arena_strdup(host->arena, value);
    pb_notification_field_value_list_add_entry(list, host->arena, NULL, row);
}

static enum atl_code add_jobs(struct node_agent *host, Atoll__Notification__V1__FieldValueList *list,
                              const char *path, const struct atl_message *job_table, struct atl_error *err)
{
    struct atl_file file;
    struct node_sections jobs = {.table = job_table, .id_field = "id"};
    ATL_TRY(node_tree_read(host, path, &file, err));
    ATL_TRY(node_parse_sections(&jobs, file.bytes, host->arena, err));
    for (size_t i = 0; i < jobs.count; i++)
        add_value(host, list, "job-id", jobs.items[i].name);
    return ATL_OK;
}

static enum atl_code list_field_values(struct node_agent *host, const void *input, struct atl_error *err)
{
    (void)input;
    static const char folder[] = ".state/key/";
    static const char *const types[] = {"vzdump",          "restore-test", "replication", "fencing",
                                        "package-updates", "health",       "upgrade",     "custom"};
    struct atl_file *nodes = NULL;
    size_t count = 0;
    Atoll__Notification__V1__FieldValueList *list = pb_notification_field_value_list_new(host->arena);
    for (size_t i = 0; i < ATL_COUNT(types); i++)
        add_value(host, list, "type", types[i]);
    ATL_TRY(node_tree_list(host, folder, &nodes, &count, err));
    for (size_t i = 0; i < count; i++)
        add_value(host, list, "hostname", nodes[i].path + strlen(folder));
    ATL_TRY(add_jobs(host, list, "jobs.cfg", &atl_msg_backup_v1_JobEntry, err));
    host->output = &list->base;
    return add_jobs(host, list, "replication.cfg", &atl_msg_replication_v1_JobSection, err);
}

const struct node_method node_entry_methods[] = {
    {.rpc = &atl_rpc_notification_v1_Notifications_ListTargets_ptr, .answer = list_targets},
    {.rpc = &atl_rpc_notification_v1_Notifications_TestTarget_ptr, .answer = test_target},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListFields_ptr, .answer = list_fields},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListFieldValues_ptr, .answer = list_field_values},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListSendmail_ptr, .answer = list_entries},
    {.rpc = &atl_rpc_notification_v1_Notifications_AddSendmail_ptr, .answer = add_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_GetSendmail_ptr, .answer = get_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_SetSendmail_ptr, .answer = set_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_RemoveSendmail_ptr, .answer = remove_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListSmtp_ptr, .answer = list_entries},
    {.rpc = &atl_rpc_notification_v1_Notifications_AddSmtp_ptr, .answer = add_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_GetSmtp_ptr, .answer = get_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_SetSmtp_ptr, .answer = set_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_RemoveSmtp_ptr, .answer = remove_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListGotify_ptr, .answer = list_entries},
    {.rpc = &atl_rpc_notification_v1_Notifications_AddGotify_ptr, .answer = add_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_GetGotify_ptr, .answer = get_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_SetGotify_ptr, .answer = set_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_RemoveGotify_ptr, .answer = remove_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListWebhook_ptr, .answer = list_entries},
    {.rpc = &atl_rpc_notification_v1_Notifications_AddWebhook_ptr, .answer = add_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_GetWebhook_ptr, .answer = get_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_SetWebhook_ptr, .answer = set_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_RemoveWebhook_ptr, .answer = remove_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_ListMatcher_ptr, .answer = list_entries},
    {.rpc = &atl_rpc_notification_v1_Notifications_AddMatcher_ptr, .answer = add_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_GetMatcher_ptr, .answer = get_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_SetMatcher_ptr, .answer = set_entry},
    {.rpc = &atl_rpc_notification_v1_Notifications_RemoveMatcher_ptr, .answer = remove_entry},
    {0},
};
