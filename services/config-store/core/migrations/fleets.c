/*
 * Converts the members of fleets of release 0.2. Their records had no identity, and the user of a desktop had
 * a rule in user.cfg in place of a seat.
 */
#include <string.h>

#include "atoll/fleet/v1/fleet.msg.h"
#include "core/migrations/migrations.h"
#include "pure/access/owner.h"
#include "pure/access/seats.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/pack.h"

constexpr int MEMBER_READY_PHASE = 1;

struct stored_member {
    Atoll__Fleet__V1__Record *record;
    const char *identity; /* of the guest that has the record's id; NULL: there is none */
    bool has_mark;        /* in the notes of that guest */
    struct atl_rule rule; /* the one that the pool wrote for the user */
    bool has_rule;
};

static struct stored_member read_stored_member(const struct config_tree *tree, const struct config_file *file,
                                               const struct atl_acl *acl)
{
    struct stored_member member = {0};
    if (atl_text_begins(atl_path_name(file->path), "member-"))
        member.record = (void *)atl_unpack(&atl_msg_fleet_v1_Record, file->bytes, file->size, acl->arena);
    const Atoll__Fleet__V1__Record *record = member.record;
    const struct config_file *guest = record != NULL ? config_tree_guest(tree, record->vmid) : NULL;
    if (guest == NULL)
        return member;

    member.identity = atl_guest_identity_read(guest->bytes, guest->size, record->vmid, acl->arena);
    member.has_mark = atl_guest_file_may_name(guest->bytes, guest->size, record->mark);
    if (record->user == NULL || !record->has_data)
        return member;
    member.rule = (struct atl_rule){.path = atl_arena_format(acl->arena, "/vms/%" PRIu32, record->vmid),
                                    .subject = record->user,
                                    .role = ATL_DESKTOP_ROLE};
    for (size_t i = 0; i < acl->rule_count && !member.has_rule; i++)
        member.has_rule = atl_rule_compare(&acl->rules[i], &member.rule) == 0;
    return member;
}

static bool has_recorded_guest(const struct stored_member *member)
{
    return atl_guest_identity_compare(member->identity, member->record->identity) == ATL_GUEST_SAME;
}

/* A rule is deleted with its guest, so it also vouches for a guest that has lost the mark in its notes. */
static void convert_member_record(const struct stored_member *member)
{
    Atoll__Fleet__V1__Record *record = member->record;
    const bool is_ready = record->phase == MEMBER_READY_PHASE;
    if (is_ready && record->identity == NULL && member->identity != NULL &&
        (member->has_mark || member->has_rule)) {
        pb_fleet_record_set_identity(record, member->identity);
        pb_fleet_record_set_is_marked(record, member->has_mark); /* the member's next job removes the mark */
    }
    if (is_ready && member->has_rule && has_recorded_guest(member)) {
        pb_fleet_record_set_has_seat(record, true);
        record->is_granted = true;
    } else if (record->is_granted && !record->has_has_seat) {
        pb_fleet_record_set_has_seat(record, false);
    }
}

/* Stores all seats before it removes a rule, so that no user lacks the right for a moment. */
void config_migrate_fleets(const struct config_tree *tree, struct config_ops *ops)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *users = config_tree_text(tree, "user.cfg");
    struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    bool has_removed_rule = false;
    for (size_t at = config_tree_seek(tree, ATL_SEAT_RECORDS);
         at < tree->count && atl_text_begins(tree->files[at]->path, ATL_SEAT_RECORDS); at++) {
        const struct config_file *file = tree->files[at];
        const struct stored_member member = read_stored_member(tree, file, acl);
        if (member.record == NULL)
            continue;
        convert_member_record(&member);
        const ProtobufCBinaryData bytes = atl_pack(&member.record->base, &arena);
        if (!config_tree_has(tree, file->path, bytes.data, bytes.len))
            config_ops_put(ops, file->path, bytes.data, bytes.len);
        else if (member.has_rule && has_recorded_guest(&member))
            has_removed_rule |= atl_acl_remove_rule(acl, &member.rule);
    }
    if (ops->count > 0 || !has_removed_rule)
        return;

    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_acl_write(acl, &text);
    config_ops_put(ops, "user.cfg", text.data, text.length);
}
