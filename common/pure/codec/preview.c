/* The parameter `preview`, and its answer; see preview.h. */
#include "pure/codec/preview.h"

#include <string.h>

#include "atoll/preview/v1/preview.msg.h"
#include "pure/base/array.h"
#include "pure/base/coded.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/digest.h"

/* --- requests --- */

const struct atl_field atl_preview_field = {.name = "preview",
                                            .summary = "Change nothing, and tell what the call would do.",
                                            .fallback = "0",
                                            .kind = ATL_KIND_BOOL};

const struct atl_field atl_preview_digest_field = {
    .name = "preview-digest",
    .summary = "Refuse the call unless its preview still has this digest.",
    .kind = ATL_KIND_STRING};

bool atl_rpc_is_preview(const struct atl_rpc *rpc)
{
    return rpc->output == &atl_msg_preview_v1_Preview;
}

const struct atl_rpc *atl_preview_of(const struct atl_rpc *rpc)
{
    for (uint32_t i = 0; rpc->verb != ATL_GET && i < rpc->service->count; i++) {
        const struct atl_rpc *other = &rpc->service->rpcs[i];
        if (atl_rpc_is_preview(other) && atl_text_is(atl_text_after(other->name, rpc->name), "Preview"))
            return other;
    }
    return NULL;
}

/* Takes a parameter out of the choice. Returns false if it is repeated or has no value. */
static bool take_parameter(struct atl_preview_choice *choice, const char *name, struct atl_arena *arena,
                           const char **ret_value)
{
    const struct atl_param *given = ATL_FIND(choice->params, choice->count, name, name);
    if (given == NULL)
        return true;

    const size_t count = choice->count;
    struct atl_param *others = atl_arena_array(arena, struct atl_param, count);
    choice->count = 0;
    for (size_t i = 0; i < count; i++)
        if (strcmp(choice->params[i].name, name) != 0)
            others[choice->count++] = choice->params[i];
    choice->params = others;
    *ret_value = given->value;
    return choice->count + 1 == count && given->value != NULL;
}

static enum atl_code refuse_parameter(struct atl_errors *errors, const struct atl_field *field,
                                      const char *form)
{
    if (errors != NULL)
        atl_errors_add(errors, field->name, "must be given once, as %s", form);
    return ATL_E_INVALID;
}

enum atl_code atl_preview_choose(struct atl_preview_choice *choice, struct atl_arena *arena,
                                 struct atl_errors *errors)
{
    const bool is_asked =
        ATL_FIND(choice->params, choice->count, name, atl_preview_field.name) != NULL ||
        ATL_FIND(choice->params, choice->count, name, atl_preview_digest_field.name) != NULL;
    const struct atl_rpc *preview = is_asked ? atl_preview_of(choice->rpc) : NULL;
    const char *wanted = "0";
    const char *digest = NULL;
    bool is_wanted = false;
    if (preview == NULL)
        return ATL_OK;

    if (!take_parameter(choice, atl_preview_field.name, arena, &wanted) ||
        !atl_bool_from_text(wanted, &is_wanted))
        return refuse_parameter(errors, &atl_preview_field, "0 or 1");
    if (!take_parameter(choice, atl_preview_digest_field.name, arena, &digest) ||
        (digest != NULL && strlen(digest) != ATL_DIGEST_SIZE - 1))
        return refuse_parameter(errors, &atl_preview_digest_field, "the digest in the answer of a preview");
    choice->rpc = is_wanted ? preview : choice->rpc;
    choice->digest = is_wanted ? NULL : digest;
    return ATL_OK;
}

bool atl_preview_is_chosen(const struct atl_rpc *rpc, const struct atl_param *params, size_t count)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_preview_choice choice = {.rpc = rpc, .params = params, .count = count};
    return atl_preview_choose(&choice, &arena, NULL) == ATL_OK && choice.rpc != rpc;
}

/* --- answers --- */

struct preview_wording {
    const char *code;
    const char *text; /* $ and a letter stand for the guest, name, volume, and the values before and after */
};

static const struct preview_wording item_wordings[] = {
    {"guest", "guest $g with its settings"},
    {"disk", "disk $n of guest $g ($v)"},
    {"volume", "volume $v"},
    {"snapshot", "snapshot $n of guest $g"},
    {"volume-snapshot", "snapshot $n of volume $v"},
    {"backup", "backup $v"},
    {"state", "the present data of guest $g"},
    {"desktop", "the desktop of $n with its files (guest $g)"},
    {"member", "member $n (guest $g) with its disks"},
    {"plan", "plan $n with its reports"},
    {"site-writes", "the writes of guest $g at the other site since its backup"},
    {"site-volume", "$n of guest $g at the other site, which its backup lacks"},
    {"site-snapshot", "snapshot $n of the old guest $g at the other site"},
    {"site-stop", "guest $g at the other site stops"},
    {"site-start", "guest $g starts at the other site"},
    {"site-overwrite", "the old guest $g at the other site is overwritten"},
    {"site-rescue", "the old guest $g at the other site first gets a protected backup"},
    {"overwrite", "the locked copy $g is overwritten"},
    {"not-recovered", "guest $g is not recovered: $n"},
    {"stays-here", "guest $g stays here, and cannot return"},
    {"sync-pauses", "the sync job $n loses its schedule"},
    {"note", "$n"},
    {"firewall-off", "$n of guest $g loses its firewall"},
    {"firewall-rules", "guest $g gets the firewall rules of the backup"},
    {"setting", "$n of guest $g changes from $b to $a"},
    {"stop", "guest $g stops"},
    {"start", "guest $g starts"},
    {"leaves-ha", "guest $g leaves high availability"},
    {"leaves-job", "guest $g leaves $n"},
    {"stays-in-job", "the id $g stays in $n"},
    {"volume-stays", "volume $v stays"},
    {"cloud-init", "the cloud-init drive $v is removed"},
    {"unread-backups", "the backups in $n cannot be read"},
    {"template", "template $n (guest $g) is deleted after its members"},
    {"replicas", "the replicas of guest $g are deleted, with $n"},
    {"replica", "the replica of guest $g on $n is deleted"},
    {"replica-stays", "the replica of guest $g stays on $n"},
    {"bin-entry", "entry $n of the bin"},
    {"bin-entry-stays", "entry $n stays in the bin"},
    {"user", "user $n is removed, with all permissions, tokens and second factors"},
    {"group", "group $n is removed, with its permissions"},
    {"storage", "storage $n leaves the configuration"},
    {"storage-leaves-node", "storage $n leaves this node"},
    {"content-stays", "the content of $n stays where it is"},
    {"disk-unreachable", "guest $g can no longer reach its disk $n ($v)"},
    {"backup-store", "backup store $n is no longer served"},
    {"store-snapshot", "snapshot $n of the backup store"},
    {"sync-job", "sync job $n is removed"},
    {"device-content", "$b on $n"},
    {"device-wiped", "disk $n is wiped"},
    {"folder", "folder $n with all its files"},
    {"folder-unmounted", "folder $n is unmounted, and its disk keeps the files"},
    {"empty-group", "the empty volume group $n is removed"},
    {"empty-thin-pool", "the empty thin pool $n is removed"},
    {"pool", "pool $n with all its data"},
    {"file-system", "file system $n with all its files"},
    {"osd", "$n is removed"},
    {"osd-data", "the data on $n, of which Ceph may have no other copy"},
    {"osd-wiped", "the disks of $n are wiped"},
    {"pool-new", "pool $n is created"},
    {"network-new", "the private network $n is created, with $a"},
    {"service-new", "service $n gets a new container from $a"},
    {"service-changes", "service $n (guest $g) gets other settings: $a"},
    {"service-updates", "service $n (guest $g) is updated to $a"},
    {"service-volume", "service $n gets a new volume for $a"},
    {"service-folder", "service $n mounts $a of the node, which backups leave out"},
    {"service-detaches", "service $n keeps $a only as an unused volume"},
    {"action", "action $n is taken back: $a"},
    {"action-stays", "action $n cannot be taken back: $a"},
    {"returns", "$n returns from the bin"},
    {"returns-in-place", "guest $g becomes again what it was, and its present state goes into the bin"},
    {"goes-to-bin", "$n goes into the bin"},
    {"created-again", "$n is created again"},
    {"removed-again", "$n is removed"},
    {"reverted", "$n changes back: $a"},
    {"stays-gone", "$n does not return"},
};

static const struct preview_wording cause_wordings[] = {
    {"bin-off", "the bin is off"},
    {"for-good", "for-good is set"},
    {"incomplete", "the guest is incomplete"},
    {"too-large", "the configuration is too large for the bin"},
    {"no-volume", "the bin can keep none of its volumes"},
    {"cannot-rename", "its storage cannot rename it"},
    {"saferemove", "its storage has saferemove"},
    {"too-full", "its storage is too full for the bin"},
    {"in-place", "a restore in place keeps nothing"},
    {"stays", "the volume stays with the restored guest"},
    {"surplus", "the bin keeps only three states of a guest"},
    {"foreign", "it is not the guest's alone"},
    {"unreadable", "its storage cannot be read"},
};

static const char *placeholder_value(const struct atl_preview_item *item, char letter,
                                     struct atl_arena *arena)
{
    switch (letter) {
    case 'g':
        return atl_arena_format(arena, "%" PRIu32, item->vmid);
    case 'n':
        return item->name;
    case 'v':
        return item->volid;
    case 'b':
        return item->before;
    default:
        return item->after;
    }
}

static char *write_item_text(const struct atl_preview_item *item, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct preview_wording *wording =
        ATL_FIND(item_wordings, ATL_COUNT(item_wordings), code, item->code);
    const struct preview_wording *cause =
        ATL_FIND(cause_wordings, ATL_COUNT(cause_wordings), code, item->cause ?: "");
    atl_assert(wording != NULL && (cause != NULL || item->cause == NULL));
    for (const char *at = wording->text; *at != '\0'; at++)
        if (*at == '$')
            atl_buf_text(&text, placeholder_value(item, *++at, arena) ?: "(none)");
        else
            atl_buf_char(&text, *at);
    if (item->source != NULL)
        atl_buf_printf(&text, ", from %s %s", strcmp(item->source, "bin") == 0 ? "the" : "a", item->source);
    else if (strcmp(item->code, "disk") == 0)
        atl_buf_text(&text, ", in no backup");
    if (item->source == NULL && cause != NULL)
        atl_buf_printf(&text, ": %s", cause->text);
    return atl_arena_strdup(arena, text.data);
}

void atl_preview_add(struct atl_preview *preview, enum atl_preview_part part, struct atl_preview_item item)
{
    struct atl_arena *arena = preview->arena;
    auto added = pb_preview_item_new(arena);
    added->text = write_item_text(&item, arena);
    pb_preview_item_copy_code(added, arena, item.code);
    pb_preview_item_copy_name(added, arena, item.name);
    pb_preview_item_copy_volid(added, arena, item.volid);
    pb_preview_item_copy_source(added, arena, item.source);
    pb_preview_item_copy_cause(added, arena, item.cause);
    pb_preview_item_copy_before(added, arena, item.before);
    pb_preview_item_copy_after(added, arena, item.after);
    if (item.vmid != 0)
        pb_preview_item_set_vmid(added, item.vmid);
    if (item.size_bytes != 0)
        pb_preview_item_set_size(added, item.size_bytes);
    if (item.time != 0)
        pb_preview_item_set_time(added, item.time);
    if (item.until != 0)
        pb_preview_item_set_until(added, item.until);
    ATL_PUSH(arena, &preview->parts[part], added);
}

void atl_preview_add_named(struct atl_preview *preview, enum atl_preview_part part, const char *code,
                           const char *name)
{
    atl_preview_add(preview, part, (struct atl_preview_item){.code = code, .name = name});
}

void atl_preview_add_removed(struct atl_preview *preview, struct atl_preview_item item)
{
    atl_preview_add(preview, item.source != NULL ? ATL_PREVIEW_RECOVERABLE : ATL_PREVIEW_LOST, item);
}

Atoll__Preview__V1__Preview *atl_preview_answer(const struct atl_preview *preview)
{
    auto answer = pb_preview_preview_new(preview->arena);
    answer->lost = preview->parts[ATL_PREVIEW_LOST].items;
    answer->n_lost = preview->parts[ATL_PREVIEW_LOST].count;
    answer->recoverable = preview->parts[ATL_PREVIEW_RECOVERABLE].items;
    answer->n_recoverable = preview->parts[ATL_PREVIEW_RECOVERABLE].count;
    answer->changes = preview->parts[ATL_PREVIEW_CHANGES].items;
    answer->n_changes = preview->parts[ATL_PREVIEW_CHANGES].count;
    return answer;
}

enum atl_code atl_preview_check_digest(const Atoll__Preview__V1__Preview *preview, const char *digest,
                                       struct atl_error *err)
{
    if (atl_text_is(preview->digest, digest))
        return ATL_OK;
    return atl_fail(err, ATL_E_CONFLICT, NULL,
                    ATL_CODED("preview-changed",
                              "nothing was changed, because the call would no longer do what its preview "
                              "said; check the preview again"));
}

Atoll__Preview__V1__Preview *atl_preview_refusal(const struct atl_error *error, struct atl_arena *arena)
{
    if (error->code != ATL_E_ABSENT && error->code != ATL_E_EXISTS && error->code != ATL_E_LIMIT &&
        error->code != ATL_E_STATE && error->code != ATL_E_CONFLICT)
        return NULL;

    struct atl_coded coded = {0};
    const bool is_coded = atl_coding_read(error->coding, error->text, &coded);
    auto item = pb_preview_item_new(arena);
    pb_preview_item_copy_code(item, arena, is_coded ? coded.code : "refused");
    pb_preview_item_copy_text(item, arena, error->text);
    pb_preview_item_copy_name(item, arena, error->field[0] != '\0' ? error->field : NULL);
    for (size_t i = 0; is_coded && i < coded.count; i++)
        pb_preview_item_add_values(
            item, arena, NULL,
            atl_arena_strndup(arena, error->text + coded.values[i].at, coded.values[i].length));
    auto answer = pb_preview_preview_new(arena);
    pb_preview_preview_add_refusals(answer, arena, NULL, item);
    return answer;
}
