/* Searches the notes that the status keeps in memory; see notes.h. */
#include "core/view/notes.h"

#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "pure/formats/letters.h"

constexpr int BEFORE_BYTES = 40;
constexpr int EXCERPT_BYTES = 160;

/* Returns the words in small letters, and a NULL. */
static const char **split_words(const char *search, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, search);
    const char **words = atl_arena_array(arena, const char *, strlen(search) + 1);
    size_t count = 0;
    atl_letters_fold(rest);
    for (const char *word; (word = strsep(&rest, " \t\r\n")) != NULL;)
        if (word[0] != '\0')
            words[count++] = word;
    return words;
}

static bool has_all_words(const char *notes, const char *const *words)
{
    for (; *words != NULL; words++)
        if (strstr(notes, *words) == NULL)
            return false;
    return true;
}

static size_t character_start(const char *text, size_t at)
{
    while (at > 0 && ((unsigned char)text[at] & 0xc0) == 0x80)
        at--;
    return at;
}

/* Returns the part of a line around an offset. */
static char *cut_excerpt(const char *notes, size_t hit, struct atl_arena *arena)
{
    size_t first = hit;
    while (first > 0 && notes[first - 1] != '\n' && hit - first < BEFORE_BYTES)
        first--;
    first = character_start(notes, first);
    const size_t rest = strcspn(notes + first, "\r\n");
    const size_t length = rest > EXCERPT_BYTES ? character_start(notes + first, EXCERPT_BYTES) : rest;
    return atl_arena_format(arena, "%s%.*s%s", first > 0 && notes[first - 1] != '\n' ? "..." : "",
                            (int)length, notes + first, length < rest ? "..." : "");
}

static Atoll__Cluster__V1__NotesRow *describe_hit(const struct config_guest_row *guest, const char *word,
                                                  struct atl_arena *arena)
{
    auto row = pb_cluster_notes_row_new(arena);
    row->vmid = guest->vmid;
    row->id = guest->row.id;
    row->name = guest->row.name;
    row->display_name = guest->row.display_name;
    row->excerpt =
        cut_excerpt(guest->notes, (size_t)(strstr(guest->folded_notes, word) - guest->folded_notes), arena);
    return row;
}

Atoll__Cluster__V1__SearchNotesReply *config_notes_search(const struct config_status *status,
                                                          struct atl_subject *subject, const char *search,
                                                          size_t limit, struct atl_arena *arena)
{
    auto reply = pb_cluster_search_notes_reply_new(arena);
    const char *const *words = split_words(search, arena);
    const atl_privs audit = atl_priv_from_text("VM.Audit");
    size_t count = 0;
    size_t capacity = 0;
    struct config_guest_row *const *guests = config_status_guests(status, &count);
    pb_cluster_search_notes_reply_set_total(reply, 0);
    for (size_t i = 0; words[0] != NULL && i < count; i++) {
        /* The privilege comes first, so that the time of an answer tells nothing about hidden notes. */
        if (guests[i]->notes == NULL || !atl_subject_may(subject, guests[i]->acl_path, audit, 0) ||
            !has_all_words(guests[i]->folded_notes, words))
            continue;
        if ((size_t)reply->total++ < limit)
            pb_cluster_search_notes_reply_add_entry(reply, arena, &capacity,
                                                    describe_hit(guests[i], words[0], arena));
    }
    return reply;
}
