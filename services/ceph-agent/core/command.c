/* Writes the commands that librados sends to Ceph. */
#include "core/command.h"

#include <string.h>

#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"

static bool needs_manager(const char *prefix)
{
    static const char *const prefixes[] = {"osd df",
                                           "osd perf",
                                           "osd ok-to-stop",
                                           "osd safe-to-destroy",
                                           "osd scrub",
                                           "osd deep-scrub",
                                           "osd pool autoscale-status",
                                           "pg ls-by-pool"};
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        if (strcmp(prefix, prefixes[i]) == 0)
            return true;
    return false;
}

static void write_words(const char *words, struct atl_buf *out)
{
    atl_buf_char(out, '[');
    for (size_t length = 0; *words != '\0'; words += length + (words[length] == ',')) {
        length = strcspn(words, ",");
        atl_buf_text(out, out->data[out->length - 1] == '[' ? "" : ",");
        atl_json_string(out, words, length);
    }
    atl_buf_char(out, ']');
}

Atoll__Ceph__V1__Command *ceph_command(struct atl_arena *arena, const char *prefix,
                                       const struct ceph_argument *arguments)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    auto command = pb_ceph_command_new(arena);
    atl_json_add(&out, "{'prefix':'%s'", prefix);
    for (const struct ceph_argument *at = arguments; at->key != NULL; at++) {
        if (at->text == NULL && at->json == NULL && at->words == NULL)
            continue;
        atl_json_add(&out, ",'%s':", at->key);
        if (at->text != NULL)
            atl_json_string(&out, at->text, strlen(at->text));
        else if (at->json != NULL)
            atl_buf_text(&out, at->json);
        else
            write_words(at->words, &out);
    }

    command->json = atl_arena_format(arena, "%s}", out.data);
    pb_ceph_command_set_needs_manager(command, needs_manager(prefix));
    return command;
}

void ceph_script_add(struct ceph_script *script, Atoll__Ceph__V1__Command *command)
{
    script->commands = atl_arena_grow(script->arena, (void *)script->commands, script->count,
                                      &script->capacity, sizeof(void *));
    script->commands[script->count++] = command;
}

Atoll__Ceph__V1__Command *ceph_noout(const char *who, bool is_set, struct atl_arena *arena)
{
    return CEPH_COMMAND(arena, is_set ? "osd set-group" : "osd unset-group", {"flags", .text = "noout"},
                        {"who", .words = who});
}

char *ceph_number(uint64_t number, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu64, number);
}
