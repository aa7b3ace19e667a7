/* Damaged guests and their repairs; see damage.h. */
#include "core/damage.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/check.msg.h"
#include "core/report.h"
#include "core/unlisted.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"
#include "pure/formats/lines.h"
#include "pure/storage/replica_record.h"

constexpr int COMMANDS_MAX = 3;
constexpr int UNCHECKED_MAX = 512;
constexpr int NAMED_MAX = 8;

struct use_info {
    const struct storage_use *use;
    const char *absent;
    const char *holds;
    const char *found_on;               /* another node that has it */
    const struct storage_use *conflict; /* another guest's use of the same volume */
    bool on_best;                       /* the guest's best node has it */
    bool on_latest;                     /* the node that answered last has it */
    bool keeps;                         /* this guest should keep the disputed volume */
};

struct guest_info {
    bool removed; /* its node was removed from the cluster */
    bool searched;
    const char *target; /* another node that has all its disks */
    const char *best;   /* the other node that has most of its disks, at least one */
    size_t best_count;
    bool ha_resource;
    const char *backup; /* of a guest of a removed node; or NULL */
    const char *tie;    /* why no other node may run it, besides its disks; or NULL */
    const Atoll__Replication__V1__Record *replicas; /* or NULL */
};

struct storage_damage {
    struct atl_arena *arena;
    const struct storage_uses *uses;
    struct use_info *use_infos;
    struct guest_info *guests;
    const char **nodes;
    size_t node_count;
    struct storage_unlisted unlisted;
    Atoll__Cluster__V1__GuestCheckReply reply;
    size_t dangling_capacity;
};

struct storage_damage *storage_damage_new(const struct storage_uses *uses, const char *const *nodes,
                                          size_t node_count)
{
    struct atl_arena *arena = uses->arena;
    struct storage_damage *damage = atl_arena_new(arena, struct storage_damage);
    damage->arena = arena;
    damage->uses = damage->unlisted.uses = uses;
    damage->nodes = atl_arena_copy(arena, nodes, node_count * sizeof *nodes);
    damage->node_count = node_count;
    damage->use_infos = atl_arena_array(arena, struct use_info, uses->count + 1);
    damage->guests = atl_arena_array(arena, struct guest_info, uses->guest_count + 1);
    damage->reply = pb_cluster_guest_check_reply();
    damage->reply.findings = atl_arena_array(arena, Atoll__Cluster__V1__GuestFinding *, STORAGE_FINDINGS_MAX);
    damage->reply.unchecked = atl_arena_array(arena, Atoll__Cluster__V1__UncheckedPart *, UNCHECKED_MAX);
    for (size_t i = 0; i < uses->count; i++)
        damage->use_infos[i].use = &uses->items[i];
    for (size_t i = 0; i < uses->guest_count; i++) {
        size_t at = 0;
        while (at < node_count && strcmp(nodes[at], uses->guests[i]->node) != 0)
            at++;
        damage->guests[i].searched = damage->guests[i].removed = at == node_count;
    }
    return damage;
}

void storage_damage_read_ha(struct storage_damage *damage, const void *bytes, size_t size)
{
    struct atl_lines lines;
    if (atl_lines_init(&lines, bytes, size, damage->arena, NULL) != ATL_OK)
        return;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        const char *type = atl_text_trim(strsep(&line, ":"));
        if (line == NULL || (strcasecmp(type, "vm") != 0 && strcasecmp(type, "ct") != 0))
            continue;
        unsigned long vmid = strtoul(line, NULL, 10);
        for (size_t i = 0; i < damage->uses->guest_count; i++)
            damage->guests[i].ha_resource |= damage->uses->guests[i]->vmid == vmid;
    }
}

void storage_damage_read_ties(struct storage_damage *damage, const struct storage_guest *guest,
                              const struct atl_ties *ties, const char *config)
{
    if (!damage->guests[guest->index].ha_resource || damage->node_count < 2)
        return;
    const char *sid =
        atl_arena_format(damage->arena, "%s:%" PRIu32, guest->container ? "ct" : "vm", guest->vmid);
    damage->guests[guest->index].tie = atl_ties_describe(ties, sid, config, guest->node, damage->arena).text;
}

void storage_damage_read_replicas(struct storage_damage *damage, const struct storage_guest *guest,
                                  const void *bytes, size_t size)
{
    damage->guests[guest->index].replicas = atl_replica_read(bytes, size, damage->arena);
    storage_unlisted_read_replicas(&damage->unlisted, bytes, size);
}

/* --- queries and replies --- */

/* Skips host paths, which have no storage, and cloud-init drives, which each start recreates. */
static bool is_inspected(const struct storage_use *use)
{
    return use->volid[0] != '/' &&
           !(use->cdrom && !use->read_only && strstr(use->volid, "cloudinit") != NULL);
}

static bool is_queried(const struct storage_damage *damage, const struct storage_guest *guest,
                       enum storage_round round, const char *node)
{
    bool own = strcmp(guest->node, node) == 0;
    return round == STORAGE_ROUND_OWN ? own : !own && damage->guests[guest->index].searched;
}

Atoll__Cluster__V1__InspectRequest *storage_damage_build_query(const struct storage_damage *damage,
                                                               enum storage_round round, const char *node)
{
    auto request = pb_cluster_inspect_request_new(damage->arena);
    size_t capacity = 0;
    pb_cluster_inspect_request_set_lists_disks(request, round == STORAGE_ROUND_OWN);
    for (size_t i = 0; i < damage->uses->count; i++) {
        const struct storage_use *use = &damage->uses->items[i];
        if (!is_queried(damage, use->guest, round, node) || !is_inspected(use))
            continue;
        ATL_APPEND(damage->arena, request->volid, request->n_volid, &capacity,
                   atl_arena_strdup(damage->arena, use->volid));
    }
    return request;
}

void storage_damage_unchecked(struct storage_damage *damage, const char *node, const char *reason)
{
    Atoll__Cluster__V1__GuestCheckReply *reply = &damage->reply;
    for (size_t i = 0; i < reply->n_unchecked; i++) {
        if (strcmp(reply->unchecked[i]->node, node) == 0 && strcmp(reply->unchecked[i]->reason, reason) == 0)
            return;
    }
    if (reply->n_unchecked == UNCHECKED_MAX)
        return;
    auto part = pb_cluster_unchecked_part_new(damage->arena);
    part->node = atl_arena_strdup(damage->arena, node);
    part->reason = atl_arena_strdup(damage->arena, reason);
    reply->unchecked[reply->n_unchecked++] = part;
}

/* Answers come in any order; the result does not depend on it. */
static void choose_first_by_name(const char **chosen, const char *node)
{
    if (*chosen == NULL || strcmp(node, *chosen) < 0)
        *chosen = node;
}

static bool is_needed(const struct storage_use *use)
{
    return !use->cdrom && !use->in_section && !atl_text_begins(use->key, "unused");
}

/* Returns false if the guest could not run on that node. */
static bool record_volume(struct storage_damage *damage, struct use_info *info, const char *node,
                          const Atoll__Cluster__V1__InspectedVolume *seen)
{
    bool present = seen->absent == NULL && seen->unreadable == NULL;
    info->on_latest = present;
    if (seen->unreadable != NULL)
        storage_damage_unchecked(damage, node, seen->unreadable);
    if (strcmp(info->use->guest->node, node) != 0) {
        if (present)
            choose_first_by_name(&info->found_on, node);
    } else if (seen->absent != NULL) {
        info->absent = atl_arena_strdup(damage->arena, seen->absent);
        damage->guests[info->use->guest->index].searched = true;
    } else if (seen->holds != NULL) {
        info->holds = atl_arena_strdup(damage->arena, seen->holds);
    }
    return present || !is_needed(info->use);
}

static void rank_node(struct storage_damage *damage, const struct storage_guest *guest, const char *node)
{
    struct guest_info *known = &damage->guests[guest->index];
    struct use_info *info = &damage->use_infos[guest->first_use];
    size_t count = 0;
    for (size_t i = 0; i < guest->use_count; i++)
        count += info[i].on_latest && is_needed(info[i].use);
    if (count == 0 || count < known->best_count ||
        (count == known->best_count && strcmp(node, known->best) > 0))
        return;
    known->best = node;
    known->best_count = count;
    for (size_t i = 0; i < guest->use_count; i++)
        info[i].on_best = info[i].on_latest;
}

void storage_damage_add_reply(struct storage_damage *damage, enum storage_round round, const char *node,
                              const Atoll__Cluster__V1__InspectReply *reply)
{
    size_t next = 0;
    storage_unlisted_add(&damage->unlisted, node, reply);
    for (size_t i = 0; i < damage->uses->guest_count; i++) {
        const struct storage_guest *guest = damage->uses->guests[i];
        bool has_all = true;
        if (!is_queried(damage, guest, round, node))
            continue;
        for (size_t k = guest->first_use; k < guest->first_use + guest->use_count; k++) {
            if (is_inspected(damage->use_infos[k].use) && next < reply->n_volume)
                has_all &= record_volume(damage, &damage->use_infos[k], node, reply->volume[next++]);
        }
        if (round == STORAGE_ROUND_SEARCH)
            rank_node(damage, guest, node);
        if (round == STORAGE_ROUND_SEARCH && has_all)
            choose_first_by_name(&damage->guests[i].target, node);
    }
}

/* --- volumes that two guests name --- */

/* On a local storage, one name on two nodes means two volumes. */
static const char *scope_of(const struct storage_use *use)
{
    return use->storage != NULL && use->storage->shared ? "" : use->guest->node;
}

static int by_location(const struct storage_use *left, const struct storage_use *right)
{
    int order = strcmp(left->path, right->path);
    return order != 0 ? order : strcmp(scope_of(left), scope_of(right));
}

static int by_location_owner_first(const void *a, const void *b)
{
    const struct storage_use *left = (*(struct use_info *const *)a)->use;
    const struct storage_use *right = (*(struct use_info *const *)b)->use;
    int order = by_location(left, right);
    if (order == 0)
        order = (right->owner == right->guest->vmid) - (left->owner == left->guest->vmid);
    return order != 0 ? order : ATL_COMPARE(left, right);
}

static void record_conflict(struct use_info *preferred, struct use_info *other)
{
    /* Containers share folders of the host on purpose. */
    bool bound = preferred->use->volid[0] == '/' && preferred->use->guest->container;
    if (preferred->use->guest == other->use->guest || bound)
        return;
    other->conflict = preferred->use;
    preferred->keeps = true;
    if (preferred->conflict == NULL)
        preferred->conflict = other->use;
}

static void find_conflicts(struct storage_damage *damage)
{
    struct use_info **sorted = atl_arena_array(damage->arena, struct use_info *, damage->uses->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < damage->uses->count; i++) {
        const struct storage_use *use = damage->use_infos[i].use;
        if (use->owner != 0 || !(use->cdrom || use->read_only))
            sorted[count++] = &damage->use_infos[i];
    }
    qsort(sorted, count, sizeof(void *), by_location_owner_first);
    for (size_t first = 0, i = 1; i < count; i++) {
        if (by_location(sorted[first]->use, sorted[i]->use) != 0)
            first = i;
        else
            record_conflict(sorted[first], sorted[i]);
    }
}

/* --- findings --- */

static Atoll__Cluster__V1__GuestFinding *add_finding(struct storage_damage *damage,
                                                     const struct storage_guest *guest,
                                                     const struct storage_use *use, const char *problem)
{
    struct atl_arena *arena = damage->arena;
    auto finding = pb_cluster_guest_finding_new(arena);
    pb_cluster_guest_finding_set_vmid(finding, guest->vmid);
    finding->type = atl_arena_strdup(arena, guest->container ? "lxc" : "qemu");
    finding->node = atl_arena_strdup(arena, guest->node);
    finding->problem = atl_arena_strdup(arena, problem);
    finding->key = use != NULL ? atl_arena_strdup(arena, use->key) : NULL;
    finding->volid = use != NULL ? atl_arena_strdup(arena, use->volid) : NULL;
    finding->commands = atl_arena_array(arena, char *, COMMANDS_MAX);
    if (damage->reply.problems++ < STORAGE_FINDINGS_MAX)
        damage->reply.findings[damage->reply.n_findings++] = finding;
    return finding;
}

static void add_command(Atoll__Cluster__V1__GuestFinding *finding, char *command)
{
    atl_assert(finding->n_commands < COMMANDS_MAX);
    finding->commands[finding->n_commands++] = command;
}

static char *set_command(const struct storage_guest *guest, const char *key, const char *value,
                         struct atl_arena *arena)
{
    return atl_arena_format(arena, "atoll %s set %u --node %s --%s %s", guest->container ? "ct" : "vm",
                            guest->vmid, storage_shell_word(guest->node, arena), key,
                            storage_shell_word(value, arena));
}

static char *detach_command(const struct storage_use *use, struct atl_arena *arena)
{
    if (use->in_section || strcmp(use->key, "rootfs") == 0)
        return atl_arena_format(arena, "atoll store edit %s", storage_shell_word(use->guest->file, arena));
    if (use->cdrom)
        return set_command(use->guest, use->key, "none,media=cdrom", arena);
    return set_command(use->guest, "delete", use->key, arena);
}

static void advise_move(Atoll__Cluster__V1__GuestFinding *finding, const char *target,
                        struct atl_arena *arena)
{
    finding->remedy = atl_arena_format(
        arena,
        "Node %s has all its disks. Make sure that the guest does not run anywhere, then move it there.",
        target);
    add_command(finding, atl_arena_format(arena, "atoll cluster guest move %u --target %s", finding->vmid,
                                          storage_shell_word(target, arena)));
}

/* The disks that the guest's best node lacks; all its disks if there is no such node. */
static const char *missing_disks(const struct storage_damage *damage, const struct storage_guest *guest)
{
    const char *text = "";
    size_t count = 0;
    for (size_t i = guest->first_use; i < guest->first_use + guest->use_count; i++) {
        const struct storage_use *use = damage->use_infos[i].use;
        if (damage->use_infos[i].on_best || !is_needed(use) || !is_inspected(use))
            continue;
        if (++count > NAMED_MAX)
            return atl_arena_format(damage->arena, "%s and more", text);
        text =
            atl_arena_format(damage->arena, "%s%s%s (%s)", text, count > 1 ? ", " : "", use->volid, use->key);
    }
    return count > 0 ? text : "its disks";
}

bool storage_damage_needs_backups(const struct storage_damage *damage)
{
    for (size_t i = 0; i < damage->uses->guest_count; i++)
        if (damage->guests[i].removed)
            return true;
    return false;
}

void storage_damage_add_backups(struct storage_damage *damage, const Atoll__Backup__V1__InventoryList *guests)
{
    for (size_t i = 0; i < damage->uses->guest_count; i++) {
        for (size_t k = 0; damage->guests[i].removed && k < guests->n_entry; k++) {
            const Atoll__Backup__V1__InventoryRow *row = guests->entry[k];
            if (row->vmid == damage->uses->guests[i]->vmid && atl_text_is(row->state, "present") &&
                row->volid != NULL && !atl_text_is(row->verification, "failed"))
                damage->guests[i].backup = atl_arena_strdup(damage->arena, row->volid);
        }
    }
}

static void report_removed(struct storage_damage *damage, const struct storage_guest *guest)
{
    struct atl_arena *arena = damage->arena;
    Atoll__Cluster__V1__GuestFinding *finding = add_finding(damage, guest, NULL, "removed-node");
    finding->detail = atl_arena_format(arena, "Node %s is no longer in the cluster.", guest->node);
    if (damage->guests[guest->index].target != NULL) {
        advise_move(finding, damage->guests[guest->index].target, arena);
        return;
    }
    const char *best = damage->guests[guest->index].best;
    const char *missing = missing_disks(damage, guest);
    if (best != NULL) {
        advise_move(finding, best, arena);
        finding->remedy = atl_arena_format(
            arena,
            "Node %s has its disks except %s. Make sure that the guest does not run anywhere and move it "
            "there. The next check says what to do about the missing disks.",
            best, missing);
        return;
    }
    const char *backup = damage->guests[guest->index].backup;
    finding->remedy = atl_arena_format(
        arena,
        "No node that answered has %s. To keep the guest, copy its disks to a node and check again. "
        "Otherwise "
        "delete its configuration%s.",
        missing,
        backup != NULL ? atl_arena_format(arena, ", and restore its newest backup, %s", backup) : "");
    if (damage->guests[guest->index].ha_resource)
        add_command(finding, atl_arena_format(arena, "atoll ha resource delete %s:%u",
                                              guest->container ? "ct" : "vm", guest->vmid));
    add_command(finding, atl_arena_format(arena, "atoll cluster guest forget %u", guest->vmid));
    if (backup != NULL)
        add_command(finding, atl_arena_format(arena, "atoll backup guest restore %u --volid %s", guest->vmid,
                                              storage_shell_word(backup, arena)));
}

static void report_missing(struct storage_damage *damage, const struct use_info *info)
{
    struct atl_arena *arena = damage->arena;
    const struct storage_use *use = info->use;
    const char *target = damage->guests[use->guest->index].target;
    Atoll__Cluster__V1__GuestFinding *finding = add_finding(damage, use->guest, use, "missing-volume");
    finding->detail = atl_arena_format(arena, "%s is missing on this node: %s.", use->volid, info->absent);
    if (target != NULL && is_needed(use) && use->owner == use->guest->vmid) {
        advise_move(finding, target, arena);
        return;
    }
    if (use->storage == NULL && use->volid[0] != '/') {
        finding->remedy = atl_arena_format(arena,
                                           "Add the storage '%.*s' again; its removal has deleted no volume. "
                                           "If it is lost, restore the guest from a backup.",
                                           (int)strcspn(use->volid, ":"), use->volid);
        return;
    }
    bool is_root = is_needed(use) && strcmp(use->key, "rootfs") == 0;
    const char *otherwise =
        is_root ? "delete the container with its other volumes" : "remove it from the configuration";
    if (info->found_on != NULL)
        finding->remedy = atl_arena_format(arena, "Copy it from node %s, or %s.", info->found_on, otherwise);
    else if (damage->reply.n_unchecked > 0)
        finding->remedy = atl_arena_format(
            arena,
            "It may be on a node or storage that was not checked: look there first. If it is lost, %s.",
            otherwise);
    else
        finding->remedy =
            atl_arena_format(arena, "No node has it. Restore it from a backup, or %s.", otherwise);
    add_command(finding, is_root ? atl_arena_format(arena, "atoll ct delete %u --node %s", use->guest->vmid,
                                                    storage_shell_word(use->guest->node, arena))
                                 : detach_command(use, arena));
}

static void report_shared(struct storage_damage *damage, const struct use_info *info)
{
    struct atl_arena *arena = damage->arena;
    const struct storage_use *conflict = info->conflict;
    Atoll__Cluster__V1__GuestFinding *finding =
        add_finding(damage, info->use->guest, info->use, "shared-volume");
    finding->detail = atl_arena_format(arena, "%s is also %s of guest %u on node %s.", info->use->volid,
                                       conflict->key, conflict->guest->vmid, conflict->guest->node);
    if (info->keeps) {
        finding->remedy = atl_arena_format(arena,
                                           "This guest keeps the volume; see guest %u. If both ran at the "
                                           "same time, check its file systems.",
                                           conflict->guest->vmid);
        return;
    }
    finding->remedy = atl_arena_strdup(
        arena, "Unless this is intended, remove it from this guest's configuration. The volume stays.");
    add_command(finding, detach_command(info->use, arena));
}

/* The old import padded the file with zeroes, which zstd does not accept. */
static bool can_import_again(const struct use_info *info)
{
    enum storage_format format = STORAGE_RAW;
    return is_needed(info->use) && !info->use->guest->container && info->use->format != NULL &&
           storage_format_from_text(info->holds, &format) && format != STORAGE_ZSTD && format != STORAGE_TAR;
}

static void report_format(struct storage_damage *damage, const struct use_info *info)
{
    struct atl_arena *arena = damage->arena;
    const struct storage_use *use = info->use;
    Atoll__Cluster__V1__GuestFinding *finding = add_finding(damage, use->guest, use, "wrong-format");
    finding->detail =
        atl_arena_format(arena, "%s holds a file of format %s instead of a disk.", use->volid, info->holds);
    if (!can_import_again(info)) {
        finding->remedy =
            atl_arena_strdup(arena, "Unless the guest wrote this itself, import the original image again if "
                                    "you have not done so, and remove this volume.");
        add_command(finding, detach_command(use, arena));
        return;
    }
    const char *copy = atl_arena_format(arena, "%s.img", use->path);
    const char *drive = atl_arena_format(arena, "%s:0,import-from=%s,format=%s%s", use->storage->id, copy,
                                         use->format, use->options);
    finding->remedy = atl_arena_format(arena,
                                       "Unless the guest wrote this itself, stop it and import the content "
                                       "again, as root on node %s. The old volume stays.",
                                       use->guest->node);
    add_command(finding,
                atl_arena_format(arena, "(umask 077; qemu-img convert -f %s -O raw %s %s)", use->format,
                                 storage_shell_word(use->path, arena), storage_shell_word(copy, arena)));
    add_command(finding, set_command(use->guest, use->key, drive, arena));
    add_command(finding, atl_arena_format(arena, "rm %s", storage_shell_word(copy, arena)));
}

/* --- failover --- */

static bool has_option(const struct storage_use *use, const char *option)
{
    const char *found = strstr(use->options, option);
    return found != NULL && (found[strlen(option)] == '\0' || found[strlen(option)] == ',');
}

static bool can_open(const struct storage_damage *damage, const struct storage_use *use, const char *node)
{
    if (use->in_section || atl_text_begins(use->key, "unused") || strcmp(use->key, "vmstate") == 0)
        return true;
    if (use->volid[0] == '/')
        return has_option(use, ",shared=1");
    if (use->storage != NULL && use->storage->shared)
        return storage_is_on_node(use->storage, node);
    return atl_replica_serves(damage->guests[use->guest->index].replicas, node, use->volid);
}

/* Returns the first disk that the best other node lacks, or NULL if a node has them all. */
static const struct storage_use *find_obstacle(const struct storage_damage *damage,
                                               const struct storage_guest *guest)
{
    if (guest->use_count == 0)
        return NULL;
    const struct storage_use *uses = &damage->uses->items[guest->first_use];
    const struct storage_use *obstacle = NULL;
    for (size_t n = 0; n < damage->node_count; n++) {
        size_t i = 0;
        if (strcmp(damage->nodes[n], guest->node) == 0)
            continue;
        while (i < guest->use_count && can_open(damage, &uses[i], damage->nodes[n]))
            i++;
        if (i == guest->use_count)
            return NULL;
        if (obstacle == NULL || &uses[i] > obstacle)
            obstacle = &uses[i];
    }
    return obstacle;
}

static void report_tie(struct storage_damage *damage, const struct storage_guest *guest)
{
    const char *tie = damage->guests[guest->index].tie;
    if (tie == NULL)
        return;
    Atoll__Cluster__V1__GuestFinding *finding = add_finding(damage, guest, NULL, "no-failover");
    finding->detail = atl_arena_format(damage->arena, "The guest cannot fail over now: %s.", tie);
    finding->remedy =
        atl_arena_strdup(damage->arena, "Remove the device, or add a node to the zone or the rule.");
}

static void report_no_failover(struct storage_damage *damage, const struct storage_guest *guest)
{
    const struct storage_use *use = find_obstacle(damage, guest);
    if (use == NULL) {
        report_tie(damage, guest);
        return;
    }
    const char *state = "is a path of the host without shared=1";
    if (use->storage != NULL && use->storage->shared)
        state = "is on a storage that the other nodes do not have";
    else if (use->volid[0] != '/')
        state = atl_replica_why_unserved(damage->guests[guest->index].replicas, use->volid,
                                         has_option(use, ",replicate=0"));
    Atoll__Cluster__V1__GuestFinding *finding = add_finding(damage, guest, use, "no-failover");
    finding->detail =
        atl_arena_format(damage->arena, "The guest cannot fail over now: %s %s.", use->volid, state);
    finding->remedy = atl_arena_strdup(
        damage->arena,
        use->cdrom && use->owner == 0
            ? "Eject the medium, or put it on a shared storage."
            : "Move the volume to a shared storage, or replicate it and check the job's state.");
}

/* Snapshots repeat the guest's drives. */
static bool is_repeated(const struct storage_damage *damage, const struct storage_use *use)
{
    for (const struct storage_use *earlier = &damage->uses->items[use->guest->first_use]; earlier < use;
         earlier++) {
        if (strcmp(earlier->path, use->path) == 0)
            return true;
    }
    return false;
}

static void report_guest(struct storage_damage *damage, const struct storage_guest *guest)
{
    if (damage->guests[guest->index].removed)
        report_removed(damage, guest);
    else if (damage->guests[guest->index].ha_resource)
        report_no_failover(damage, guest);
    for (size_t i = guest->first_use; i < guest->first_use + guest->use_count; i++) {
        const struct use_info *info = &damage->use_infos[i];
        if (info->use->in_section && is_repeated(damage, info->use))
            continue;
        if (info->absent != NULL)
            report_missing(damage, info);
        if (info->conflict != NULL)
            report_shared(damage, info);
        if (info->holds != NULL && !info->use->cdrom)
            report_format(damage, info);
    }
}

static int by_vmid(const void *a, const void *b)
{
    const struct storage_guest *left = *(const struct storage_guest *const *)a;
    const struct storage_guest *right = *(const struct storage_guest *const *)b;
    int order = ATL_COMPARE(left->vmid, right->vmid);
    return order != 0 ? order : strcmp(left->file, right->file);
}

/* The guest may have left the node, or the cluster, since the operation began. */
void storage_damage_add_unfinished(struct storage_damage *damage, const char *node,
                                   const Atoll__Guest__V1__ListUnfinishedReply *list)
{
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Guest__V1__Unfinished *entry = list->entry[i];
        struct storage_guest guest = {
            .vmid = entry->vmid, .node = node, .container = atl_text_begins(entry->operation, "vz")};
        for (size_t k = 0; k < damage->uses->guest_count; k++)
            if (damage->uses->guests[k]->vmid == entry->vmid)
                guest.container = damage->uses->guests[k]->container;
        Atoll__Cluster__V1__GuestFinding *finding = add_finding(damage, &guest, NULL, "unfinished");
        finding->detail =
            entry->error != NULL
                ? atl_arena_format(damage->arena,
                                   "The operation '%s' was interrupted, and its repair has failed: %s.",
                                   entry->operation, entry->error)
                : atl_arena_format(damage->arena, "The operation '%s' was interrupted.", entry->operation);
        finding->remedy = atl_arena_strdup(
            damage->arena,
            entry->error != NULL
                ? "Remove the cause of this failure. The node then repeats the repair by itself."
                : "Wait a moment, because the node is repairing the guest.");
    }
}

bool storage_damage_add_dangling(struct storage_damage *damage,
                                 const Atoll__Cluster__V1__ListDanglingReply *page)
{
    const struct atl_message *table = &atl_msg_cluster_v1_DanglingReference;
    for (size_t i = 0; i < page->n_entry && damage->reply.n_dangling < STORAGE_FINDINGS_MAX; i++) {
        Atoll__Cluster__V1__DanglingReference *copy =
            atl_message_convert(table, &page->entry[i]->base, table, damage->arena);
        if (copy != NULL)
            pb_cluster_guest_check_reply_add_dangling(&damage->reply, damage->arena,
                                                      &damage->dangling_capacity, copy);
    }
    return damage->reply.n_dangling < STORAGE_FINDINGS_MAX;
}

Atoll__Cluster__V1__GuestCheckReply *storage_damage_finish(struct storage_damage *damage)
{
    size_t count = damage->uses->guest_count;
    const struct storage_guest **guests =
        atl_arena_array(damage->arena, const struct storage_guest *, count + 1);
    for (size_t i = 0; i < count; i++)
        guests[i] = damage->uses->guests[i];
    qsort(guests, count, sizeof(void *), by_vmid);
    find_conflicts(damage);
    for (size_t i = 0; i < count; i++)
        report_guest(damage, guests[i]);
    storage_unlisted_finish(&damage->unlisted, &damage->reply);
    damage->reply.has_guests = damage->reply.has_problems = true;
    damage->reply.guests = (uint32_t)count;
    damage->reply.report = storage_report_text(&damage->reply, damage->arena);
    return &damage->reply;
}
