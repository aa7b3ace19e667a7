/* Any text can be notifications.cfg, a template or a message. A message adds no header and leaves no JSON
 * string. */
#include <string.h>

#include "atoll/notification/v1/notification.msg.h"
#include "core/entries.h"
#include "core/letter.h"
#include "core/matcher.h"
#include "pure/formats/json_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void write_letters(const Atoll__Notification__V1__Message *message, struct atl_arena *arena)
{
    const struct node_values values = {.message = message};
    struct node_mail mail = {
        .message = message, .author = message->title, .from = "a", .date = "d", .id = "i", .line_end = "\n"};
    char *text = NULL;
    atl_list_add(&mail.to, "b", arena);
    size_t headers = 0;
    for (const char *at = node_write_mail(&mail, arena); (at = strchr(at, '\n')) != NULL && at[1] != '\n';
         at++)
        headers += at[1] != ' ';
    atl_assert(headers == 8);
    atl_assert(node_render("{\"a\":\"{{ title }}{{ shorten message 5 }}\"}", &values, NODE_JSON, arena, &text,
                           NULL) == ATL_OK);
    ATL_JSON_AT_EXIT json_object *object = atl_json_parse(text, strlen(text));
    atl_assert(object != NULL && json_object_object_length(object) == 1);
    (void)node_render(message->title, &values, NODE_URL, arena, &text, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (size == 0 || size > 4096)
        return 0;
    char *text = atl_arena_strndup(&arena, (const char *)data, size);
    auto message = pb_notification_message();
    struct atl_objects entries;
    message.title = message.hostname = text;
    pb_notification_message_set_severity(&message, "error");
    pb_notification_message_set_body(&message, data, size);
    write_letters(&message, &arena);
    if (node_parse_entries(text, text, &arena, &entries, NULL) != ATL_OK)
        return 0;
    for (size_t i = 0; i < entries.count; i++)
        if (node_check_entry(&entries, (const void *)entries.items[i].message, &arena, NULL) == ATL_OK)
            (void)node_find_matcher_flaws((const void *)entries.items[i].message, &arena);
    (void)node_choose_targets(&entries, &message, (int64_t)size * 3600, &arena);
    node_format_entries(&entries, &arena, &text, &text);
    return 0;
}
