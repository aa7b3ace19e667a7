/* Lists, changes and tests targets and matchers. The path of a method tells the type of its entries. */
#include "atoll/backup/v1/jobs.atl.h"
#include "atoll/notification/v1/notification.msg.h"
#include "atoll/replication/v1/replication.atl.h"
#include "core/matcher.h"
#include "core/template.h"
#include "notify/notify.h"

static const struct atl_message *const entry_table = &atl_msg_notification_v1_Entry;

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

static void hide_secrets(const struct atl_oneshot *call, Atoll__Notification__V1__Entry *entry)
{
    node_hide_secrets(entry, call->arena);
    if (!call->request->changes_targets)
        node_mask_passwords(entry, call->arena);
}

static enum atl_code list_entries(struct atl_oneshot *call, const Atoll__Notification__V1__ClusterRequest *,
                                  struct atl_error *err)
{
    struct node_entries entries;
    ATL_TRY(node_read_entries(call, &entries, err));

    auto list = pb_notification_entry_list_new(call->arena);
    for (size_t i = 0; i < entries.sections.count; i++) {
        Atoll__Notification__V1__Entry *entry = (void *)entries.sections.items[i].message;
        hide_secrets(call, entry);
        if (strcmp(entry->type, find_type(call)) == 0)
            pb_notification_entry_list_add_entry(list, call->arena, NULL, entry);
    }
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code list_targets(struct atl_oneshot *call, const Atoll__Notification__V1__ClusterRequest *,
                                  struct atl_error *err)
{
    struct node_entries entries;
    ATL_TRY(node_read_entries(call, &entries, err));

    auto list = pb_notification_target_list_new(call->arena);
    for (size_t i = 0; i < entries.sections.count; i++) {
        Atoll__Notification__V1__Target *row = atl_message_convert(
            entry_table, entries.sections.items[i].message, &atl_msg_notification_v1_Target, call->arena);
        if (row != NULL && strcmp(row->type, "matcher") != 0)
            pb_notification_target_list_add_entry(list, call->arena, NULL, row);
    }
    call->output = &list->base;
    return ATL_OK;
}

/* Reads the entries, for a request that concerns those of its method's type. */
static enum atl_code read_own_type(struct atl_oneshot *call, struct node_entries *ret_entries,
                                   struct atl_error *err)
{
    struct atl_collection *collection =
        atl_arena_copy(call->arena, &node_entry_collection, sizeof *collection);
    collection->type = find_type(call);
    if (call->rpc->verb != ATL_POST) /* a new name can clash with any type */
        collection->noun = collection->type;
    collection->absent = atl_arena_format(call->arena, "there is no %s", collection->type);
    ATL_TRY(node_read_entries(call, ret_entries, err));
    ret_entries->sections.collection = collection;
    return ATL_OK;
}

static enum atl_code get_entry(struct atl_oneshot *call, const Atoll__Notification__V1__NameRequest *in,
                               struct atl_error *err)
{
    struct node_entries entries;
    struct atl_section *section = NULL;
    ATL_TRY(read_own_type(call, &entries, err));
    ATL_TRY(atl_objects_require(&entries.sections, in->name, &section, err));

    Atoll__Notification__V1__Entry *entry = (void *)section->message;
    hide_secrets(call, entry);
    entry->digest = atl_arena_strdup(call->arena, entries.sections.digest);
    call->output = &entry->base;
    return ATL_OK;
}

static void warn_about_change(struct atl_oneshot *call, const Atoll__Notification__V1__Entry *before,
                              const Atoll__Notification__V1__Entry *after)
{
    const struct atl_list flaws = node_find_matcher_flaws(after, call->arena);
    for (size_t i = 0; i < flaws.count; i++)
        atl_oneshot_warn(call, flaws.items[i]);
    if (before != NULL && !before->restricted && after->restricted)
        atl_oneshot_warn(
            call, "the target no longer connects to loopback or link-local addresses, until a user with "
                  "Sys.Modify on / sets its url or server again");
}

static enum atl_code change_entry(struct atl_oneshot *call, const void *input, struct atl_error *err)
{
    bool is_privileged = call->request->privileged;
    struct atl_change change = {
        .verb = call->rpc->verb, .table = call->rpc->input, .input = input, .user = &is_privileged};
    struct node_entries entries;
    ATL_TRY(read_own_type(call, &entries, err));
    ATL_TRY(atl_objects_change(&entries.sections, &change, err));
    ATL_TRY(save(call, &entries, err));
    if (change.after != NULL)
        warn_about_change(call, change.before, change.after);
    return ATL_OK;
}

static enum atl_code test_target(struct atl_oneshot *call, const Atoll__Notification__V1__NameRequest *in,
                                 struct atl_error *err)
{
    struct node_entries entries;
    struct atl_error why = {0};
    ATL_TRY(node_read_entries(call, &entries, err));

    const Atoll__Notification__V1__Entry *target = atl_objects_get(&entries.sections, in->name);
    if (target == NULL || strcmp(target->type, "matcher") == 0)
        return atl_fail(err, ATL_E_ABSENT, "name", "there is no target '%s'", in->name);

    const char *body = atl_arena_format(call->arena, "Node %s has sent this test to the target '%s'.\n",
                                        call->node, in->name);
    auto message = pb_notification_message();
    message.id = atl_arena_format(call->arena, "test %s %" PRId64, call->node, atl_clock_monotonic());
    message.title = atl_arena_strdup(call->arena, "Test notification");
    message.severity = atl_arena_strdup(call->arena, "info");
    pb_notification_message_set_time(&message, atl_clock_wall_seconds());
    pb_notification_message_set_body(&message, body, strlen(body));
    struct node_sending sending;
    if (node_prepare_sending(call, target, &message, &sending, &why) != ATL_OK ||
        node_run_sending(&sending, &why) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "Could not test target: could not notify via endpoint(s): %s: %s", in->name,
                        why.text);
    return ATL_OK;
}

static enum atl_code list_fields(struct atl_oneshot *call, const Atoll__Notification__V1__ClusterRequest *,
                                 struct atl_error *)
{
    auto list = pb_notification_field_list_new(call->arena);
    for (const char *const *name = node_field_names; *name != NULL; name++) {
        auto row = pb_notification_field_row_new(call->arena);
        row->name = atl_arena_strdup(call->arena, *name);
        pb_notification_field_list_add_entry(list, call->arena, NULL, row);
    }
    call->output = &list->base;
    return ATL_OK;
}

static void add_value(struct atl_oneshot *call, Atoll__Notification__V1__FieldValueList *list,
                      const char *field, const char *value)
{
    auto row = pb_notification_field_value_new(call->arena);
    row->field = atl_arena_strdup(call->arena, field);
    row->value = atl_arena_strdup(call->arena, value);
    pb_notification_field_value_list_add_entry(list, call->arena, NULL, row);
}

static enum atl_code add_jobs(struct atl_oneshot *call, Atoll__Notification__V1__FieldValueList *list,
                              const char *path, const struct atl_message *job_table, struct atl_error *err)
{
    struct atl_file file;
    const struct atl_collection collection = {.path = path, .table = job_table, .noun = "job"};
    struct atl_objects jobs = {.collection = &collection, .arena = call->arena};
    ATL_TRY(atl_oneshot_read(call, path, &file, err));
    ATL_TRY(atl_objects_read(&jobs, file.bytes, file.size, err));
    for (size_t i = 0; i < jobs.count; i++)
        add_value(call, list, "job-id", jobs.items[i].name);
    return ATL_OK;
}

static enum atl_code list_field_values(struct atl_oneshot *call,
                                       const Atoll__Notification__V1__ClusterRequest *, struct atl_error *err)
{
    static const char folder[] = ".state/key/";
    struct atl_file *nodes = NULL;
    size_t count = 0;
    auto list = pb_notification_field_value_list_new(call->arena);
    for (const char *const *type = node_event_types; *type != NULL; type++)
        add_value(call, list, "type", *type);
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
ATL_ONESHOT(notification_v1_Notifications_AddSendmail) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_GetSendmail) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetSendmail) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveSendmail) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_ListSmtp) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddSmtp) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_GetSmtp) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetSmtp) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveSmtp) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_ListGotify) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddGotify) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_GetGotify) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetGotify) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveGotify) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_ListWebhook) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddWebhook) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_GetWebhook) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetWebhook) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveWebhook) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_ListMatcher) = {.answer = list_entries};
ATL_ONESHOT(notification_v1_Notifications_AddMatcher) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_GetMatcher) = {.answer = get_entry};
ATL_ONESHOT(notification_v1_Notifications_SetMatcher) = {.answer_any = change_entry};
ATL_ONESHOT(notification_v1_Notifications_RemoveMatcher) = {.answer_any = change_entry};
