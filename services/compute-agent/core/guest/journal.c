/* Reads and writes the line `journal` of a locked guest; see journal.h. */
#include "core/guest/journal.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/guest/v1/journal.msg.h"
#include "core/guest/guest.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/codec/pack.h"
#include "pure/formats/base64.h"

/* --- the stored formats 1 to 5, in which a container's journal is a step and its words --- */

/*
 * Each letter of `fields` takes one word: n snapname, a afterwards, f force, l next_lock, v volume, d disk, s
 * size, t target_vmid, T target_disk, p previous. `o` takes the old snapshots, and `k` the other words.
 */
static const struct worded_step {
    const char *step, *name, *fields;
} worded_steps[] = {
    {"undo-snapshot", "ct-snapshot", "na"}, {"delete-snapshot", "ct-delsnapshot", "nf"},
    {"rollback", "ct-rollback", "n"},       {"template", "ct-template", ""},
    {"undo-copy", "ct-copy", "k"},          {"stay-locked", "ct-copy", "lk"},
    {"end-restore", "ct-copy", "ok"},       {"free", "ct-free", "v"},
    {"resize", "ct-resize", "ds"},          {"give", "ct-give", "dtTv"},
    {"end-backup", "ct-backup", "na"},      {"undo-restore", "ct-liverestore", "p"},
};

/* Returns NULL unless the word is text in hexadecimal. */
static char *read_hex(const char *word, struct atl_arena *arena)
{
    char *text = atl_arena_array(arena, char, strlen(word) / 2 + 1);
    for (size_t i = 0; word[2 * i] != '\0'; i++) {
        if (atl_hex_value(word[2 * i]) < 0 || atl_hex_value(word[2 * i + 1]) < 0)
            return NULL;
        text[i] = (char)(atl_hex_value(word[2 * i]) * 16 + atl_hex_value(word[2 * i + 1]));
    }
    return text[0] != '\0' ? text : NULL;
}

static bool read_previous(Atoll__Guest__V1__Journal *journal, const char *word, char **rest,
                          struct atl_arena *arena)
{
    if (strcmp(word, "-") == 0) {
        journal->backup = read_hex(strsep(rest, " ") ?: "", arena);
        return true;
    }
    const char *file = read_hex(word, arena);
    if (file != NULL)
        pb_guest_journal_set_previous(journal, (const uint8_t *)file, strlen(file));
    return file != NULL;
}

static bool read_old_snapshots(Atoll__Guest__V1__Journal *journal, const char *word, char **rest,
                               struct atl_arena *arena)
{
    size_t capacity = 0;
    for (unsigned long count = strtoul(word, NULL, 10); count > 0; count--) {
        auto snapshot = pb_guest_journal_snapshot_new(arena);
        snapshot->name = strsep(rest, " ");
        snapshot->volume = strsep(rest, " ");
        if (snapshot->volume == NULL)
            return false;
        pb_guest_journal_add_old_snapshot(journal, arena, &capacity, snapshot);
    }
    return true;
}

static bool read_field(Atoll__Guest__V1__Journal *journal, char letter, char **rest, struct atl_arena *arena)
{
    for (size_t capacity = 0; letter == 'k' && *rest != NULL;)
        pb_guest_journal_add_keep(journal, arena, &capacity, strsep(rest, " "));
    char *word = strsep(rest, " ");
    if (word == NULL)
        return letter == 'k';
    switch (letter) {
    case 'n':
        journal->snapname = strcmp(word, "-") != 0 ? word : NULL;
        return true;
    case 'a':
        pb_guest_journal_set_afterwards(
            journal, strcmp(word, "thaw") == 0    ? ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__THAW
                     : strcmp(word, "start") == 0 ? ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__START
                                                  : ATOLL__GUEST__V1__JOURNAL__AFTERWARDS__KEEP);
        return true;
    case 'f':
        pb_guest_journal_set_force(journal, strcmp(word, "force") == 0);
        return true;
    case 's':
        pb_guest_journal_set_size_bytes(journal, strtoull(word, NULL, 10));
        return true;
    case 't':
        pb_guest_journal_set_target_vmid(journal, (uint32_t)strtoul(word, NULL, 10));
        return true;
    case 'p':
        return read_previous(journal, word, rest, arena);
    case 'o':
        return read_old_snapshots(journal, word, rest, arena);
    default:
        *(letter == 'l'   ? &journal->next_lock
          : letter == 'v' ? &journal->volume
          : letter == 'd' ? &journal->disk
                          : &journal->target_disk) = word;
        return true;
    }
}

static Atoll__Guest__V1__Journal *read_words(const struct worded_step *step, char *rest, const char *lock,
                                             struct atl_arena *arena)
{
    auto journal = pb_guest_journal_new(arena);
    pb_guest_journal_copy_lock(journal, arena, lock);
    pb_guest_journal_set_name(journal, step->name);
    pb_guest_journal_set_node(journal, "");
    pb_guest_journal_set_upid(journal, "");
    for (const char *letter = step->fields; *letter != '\0'; letter++)
        if (!read_field(journal, *letter, &rest, arena))
            return NULL;
    return journal;
}

/* --- the present form --- */

Atoll__Guest__V1__Journal *compute_journal_read(const char *line, const char *lock, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (line == NULL || lock == NULL)
        return NULL;
    char *rest = atl_arena_strdup(arena, line);
    const char *first = strsep(&rest, " ");
    const struct worded_step *step = ATL_FIND(worded_steps, ATL_COUNT(worded_steps), step, first);
    if (step != NULL)
        return read_words(step, rest, lock, arena);
    if (!atl_base64_decode(line, &bytes) || bytes.length == 0)
        return NULL;
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    Atoll__Guest__V1__Journal *journal =
        atoll__guest__v1__journal__unpack(&allocator, bytes.length, (const uint8_t *)bytes.data);
    return journal != NULL && compute_guest_lock_is(lock, journal->lock) ? journal : NULL;
}

char *compute_journal_write(const Atoll__Guest__V1__Journal *journal, struct atl_arena *arena)
{
    const ProtobufCBinaryData packed = atl_pack(&journal->base, arena);
    return atl_base64_encode((const char *)packed.data, packed.len, arena);
}
