/* Lists, changes and tests targets and matchers. The path of a method tells the type of its entries. */
#include "atoll/backup/v1/jobs.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "atoll/replication/v1/replication.atl.h"
#include "core/template.h"
#include "notify/notify.h"

static const struct atl_message *const table = &atl_msg_notification_v1_Entry;

enum atl_code node_read_entries(struct atl_oneshot *call, struct node_entries *ret_entries,
                                struct atl_error *err)
{
    ATL_TRY(atl_oneshot_read(call, "notifications.cfg", &ret_entries->file, err));
    ATL_TRY(atl_oneshot_read(call, "priv/notifications.cfg", &ret_entries->private_file, err));
    return node_parse_entries(ret_entries->file.bytes, ret_entries->private_file.bytes, call->arena,
                              &ret_entries->sections, err);
}

static enum atl_code save(struct atl_oneshot *call, struct node_entries *entries, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    char *text = NULL;
    char *private_text = NULL;
    atl_txn_init(&txn);
    node_format_entries(&entries->sections, call->arena, &text, &private_text);
    atl_oneshot_put(&txn, &entries->file, text);
    atl_oneshot_put(&txn, &entries->private_file, private_text);
    return atl_oneshot_commit(call, &txn, err);
}

static char *find_type(struct atl_oneshot *call)
{
    static const char mark[] = "/endpoints/";
    const char *type = strstr(call->rpc->path, mark);
    return type != NULL
               ? atl_arena_strndup(call->arena, type + strlen(mark), strcspn(type + strlen(mark), "/"))
               : atl_arena_strdup(call->arena, "matcher");
}

static const char *read_parameter(struct atl_oneshot *call, const void *input, const char *name)
{
    return atl_message_text(call->rpc->input, input, name, call->arena);
}

static enum atl_code find_entry(struct atl_oneshot *call, const void *input, struct node_entries *ret_entries,
                                Atoll__Notification__V1__Entry **ret_entry, struct atl_error *err)
{
    const char *name = read_parameter(call, input, "name");
    ATL_TRY(node_read_entries(call, ret_entries, err));
    *ret_entry = node_find_section(&ret_entries->sections, name);
    if (*ret_entry == NULL || strcmp((*ret_entry)->type, find_type(call)) != 0)
        return atl_fail(err, ATL_E_ABSENT, "name", "there is no %s '%s'", find_type(call), name);
    return ATL_OK;
}

static void hide_secrets(const struct atl_oneshot *call, Atoll__Notification__V1__Entry *entry)
{
    node_hide_secrets(entry, call->arena);
    if (!call->request->changes_targets)
        node_mask_passwords(entry, call->arena);
}

static enum atl_code list_entries(struct atl_oneshot *call, const Atoll__Notification__V1__ClusterRequest *in,
                                  struct atl_error *err)
{
    (void)in;
    struct node_entries entries;
    ATL_TRY(node_read_entries(call, &entries, err));
    Atoll__Notification__V1__EntryList *list = pb_notification_entry_list_new(call->arena);
    for (size_t i = 0; i < entries.sections.count; i++) {
        Atoll__Notification__V1__Entry *entry = (void *)entries.sections.items[i].message;
        hide_secrets(call, entry);
        if (strcmp(entry->type, find_type(call)) == 0)
            pb_notification_entry_list_add_entry(list, call->arena, NULL, entry);
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code list_targets(struct atl_oneshot *call, const Atoll__Notification__V1__ClusterRequest *in,
                                  struct atl_error *err)
{
    (void)in;
    struct node_entries entries;
    ATL_TRY(node_read_entries(call, &entries, err));
    Atoll__Notification__V1__TargetList *list = pb_notification_target_list_new(call->arena);
    for (size_t i = 0; i < entries.sections.count; i++) {
        Atoll__Notification__V1__Target *row = node_convert_message(
            table, entries.sections.items[i].message, &atl_msg_notification_v1_Target, call->arena);
        if (row != NULL && strcmp(row->type, "matcher") != 0)
            pb_notification_target_list_add_entry(list, call->arena, NULL, row);
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code get_entry(struct atl_oneshot *call, const Atoll__Notification__V1__NameRequest *in,
                               struct atl_error *err)
{
    struct node_entries entries;
    Atoll__Notification__V1__Entry *entry = NULL;
    ATL_TRY(find_entry(call, in, &entries, &entry, err));
    hide_secrets(call, entry);
    entry->digest = node_digest(call, entries.file.bytes);
    call->output = &entry->base;
    return ATL_OK;
}

static enum atl_code apply(struct atl_oneshot *call, const void *input, struct node_entries *entries,
                           Atoll__Notification__V1__Entry *entry, struct atl_error *err)
{
    Atoll__Notification__V1__Entry *change =
        node_convert_message(call->rpc->input, input, table, call->arena);
    if (change == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the settings do not fit into notifications.cfg");
    ATL_TRY(node_merge_entry(entry, change, call->request->privileged, call->arena, err));
    ATL_TRY(node_check_entry(&entries->sections, entry, call->arena, err));
    return save(call, entries, err);
}

static enum atl_code add_entry(struct atl_oneshot *call, const void *input, struct atl_error *err)
{
    struct node_entries entries;
    const char *name = read_parameter(call, input, "name");
    ATL_TRY(node_read_entries(call, &entries, err));
    if (node_find_section(&entries.sections, name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "name", "a target or matcher '%s' already exists", name);
    Atoll__Notification__V1__Entry *entry = pb_notification_entry_new(call->arena);
    entry->type = find_type(call);
    node_add_section(&entries.sections, name, &entry->base, call->arena);
    return apply(call, input, &entries, entry, err);
}

static enum atl_code set_entry(struct atl_oneshot *call, const void *input, struct atl_error *err)
{
    struct node_entries entries;
    Atoll__Notification__V1__Entry *entry = NULL;
    const struct atl_message *settings = call->rpc->input->fields[1].sub;
    ATL_TRY(find_entry(call, input, &entries, &entry, err));
    ATL_TRY(node_check_digest(entries.file.bytes, read_parameter(call, input, "digest"), err));
    ATL_TRY(node_delete_settings(table, &entry->base, settings, read_parameter(call, input, "delete"), err));
    return apply(call, input, &entries, entry, err);
}

static enum atl_code remove_entry(struct atl_oneshot *call, const Atoll__Notification__V1__NameRequest *in,
                                  struct atl_error *err)
{
    struct node_entries entries;
    Atoll__Notification__V1__Entry *entry = NULL;
    ATL_TRY(find_entry(call, in, &entries, &entry, err));
    for (size_t i = 0; i < entries.sections.count && strcmp(entry->origin, "user-created") == 0; i++) {
        const Atoll__Notification__V1__Entry *matcher = (const void *)entries.sections.items[i].message;
        for (size_t k = 0; k < matcher->n_target; k++)
            if (strcmp(matcher->target[k], entry->name) == 0)
                return atl_fail(err, ATL_E_STATE, "name", "the matcher '%s' uses the target", matcher->name);
    }
    node_remove_section(&entries.sections, entry->name);
    return save(call, &entries, err);
}

static enum atl_code test_target(struct atl_oneshot *call, const Atoll__Notification__V1__NameRequest *in,
                                 struct atl_error *err)
{
    struct node_entries entries;
    struct atl_error why = {0};
    ATL_TRY(node_read_entries(call, &entries, err));
    const Atoll__Notification__V1__Entry *target = node_find_section(&entries.sections, in->name);
    if (target == NULL || strcmp(target->type, "matcher") == 0)
        return atl_fail(err, ATL_E_ABSENT, "name", "there is no target '%s'", in->name);
    const char *body = atl_arena_format(call->arena, "Node %s has sent this test to the target '%s'.\n",
                                        call->node, in->name);
    Atoll__Notification__V1__Message message = pb_notification_message();
    message.id = atl_arena_format(call->arena, "test %s %" PRId64, call->node, atl_clock_monotonic());
    message.title = atl_arena_strdup(call->arena, "Test notification");
    message.severity = atl_arena_strdup(call->arena, "info");
    pb_notification_message_set_time(&message, atl_clock_wall_seconds());
    pb_notification_message_set_body(&message, body, strlen(body));
    if (node_send_message(call, target, &message, &why) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "Could not test target: could not notify via endpoint(s): %s: %s", in->name,
                        why.text);
    return ATL_OK;
}

static enum atl_code list_fields(struct atl_oneshot *call, const Atoll__Notification__V1__ClusterRequest *in,
                                 struct atl_error *err)
{
    (void)in;
    (void)err;
    Atoll__Notification__V1__FieldList *list = pb_notification_field_list_new(call->arena);
    for (const char *const *name = node_field_names; *name != NULL; name++) {
        Atoll__Notification__V1__FieldRow *row = pb_notification_field_row_new(call->arena);
        row->name = atl_arena_strdup(call->arena, *name);
        pb_notification_field_list_add_entry(list, call->arena, NULL, row);
    }
    call->output = &list->base;
    return ATL_OK;
}

static void add_value(struct atl_oneshot *call, Atoll__Notification__V1__FieldValueList *list,
                      const char *field, const char *value)
{
    Atoll__Notification__V1__FieldValue *row = pb_notification_field_value_new(call->arena);
    row->field = atl_arena_strdup(call->arena, field);
    row->value = atl_arena_strdup(call->arena, value);
    pb_notification_field_value_list_add_entry(list, call->arena, NULL, row);
}

static enum atl_code add_jobs(struct atl_oneshot *call, Atoll__Notification__V1__FieldValueList *list,
                              const char *path, const struct atl_message *job_table, struct atl_error *err)
{
    struct atl_file file;
    struct node_sections jobs = {.table = job_table, .id_field = "id"};
    ATL_TRY(atl_oneshot_read(call, path, &file, err));
    ATL_TRY(node_parse_sections(&jobs, file.bytes, call->arena, err));
    for (size_t i = 0; i < jobs.count; i++)
        add_value(call, list, "job-id", jobs.items[i].name);
    return ATL_OK;
}

static enum atl_code list_field_values(struct atl_oneshot *call,
                                       const Atoll__Notification__V1__ClusterRequest *in,
                                       struct atl_error *err)
{
    (void)in;
    static const char folder[] = ".state/key/";
    static const char *const types[] = {"vzdump",          "restore-test", "replication", "fencing",
                                        "package-updates", "health",       "upgrade",     "custom"};
    struct atl_file *nodes = NULL;
    size_t count = 0;
    Atoll__Notification__V1__FieldValueList *list = pb_notification_field_value_list_new(call->arena);
    for (size_t i = 0; i < ATL_COUNT(types); i++)
        add_value(call, list, "type", types[i]);
    ATL_TRY(atl_oneshot_list(call, folder, &nodes, &count, err));
    for (size_t i = 0; i < count; i++)
        add_value(call, list, "hostname", nodes[i].path + strlen(folder));
    ATL_TRY(add_jobs(call, list, "jobs.cfg", &atl_msg_backup_v1_JobEntry, err));
    call->output = &list->base;
    return add_jobs(call, list, "replication.cfg", &atl_msg_replication_v1_JobSection, err);
}

ATL_ONESHOT(notification_v1_Notifications_ListTargets) = {.answer = list_targets};
ATL_ONESHOT(notification_v1_Notifications_TestTarget) = {.answer = test_target};
ATL_ONESHOT(notification_v1_Notifications_ListFields) = {.answer = list_fields};
ATL_ONESHOT(notification_v1_Notifications_ListFieldValues) = {.answer = list_field_values};
ATL_ONESHOT(notification_v1_Notifications_ListSendmail) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddSendmail) = {.answer_any = add_entry};
ATL_ONESHOT(notification_v1_Notifications_GetSendmail) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetSendmail) = {.answer_any = set_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveSendmail) = {.answer = remove_entry};
ATL_ONESHOT(notification_v1_Notifications_ListSmtp) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddSmtp) = {.answer_any = add_entry};
ATL_ONESHOT(notification_v1_Notifications_GetSmtp) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetSmtp) = {.answer_any = set_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveSmtp) = {.answer = remove_entry};
ATL_ONESHOT(notification_v1_Notifications_ListGotify) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddGotify) = {.answer_any = add_entry};
ATL_ONESHOT(notification_v1_Notifications_GetGotify) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetGotify) = {.answer_any = set_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveGotify) = {.answer = remove_entry};
ATL_ONESHOT(notification_v1_Notifications_ListWebhook) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddWebhook) = {.answer_any = add_entry};
ATL_ONESHOT(notification_v1_Notifications_GetWebhook) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetWebhook) = {.answer_any = set_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveWebhook) = {.answer = remove_entry};
ATL_ONESHOT(notification_v1_Notifications_ListMatcher) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddMatcher) = {.answer_any = add_entry};
ATL_ONESHOT(notification_v1_Notifications_GetMatcher) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetMatcher) = {.answer_any = set_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveMatcher) = {.answer = remove_entry};
