/* Reads and extends the list of ended sessions. */
#include "pure/access/logouts.h"

#include <endian.h>
#include <string.h>

#include "pure/access/ticket.h"

struct entry {
    uint64_t session;
    uint64_t until;
};

static struct entry read_entry(const char *list, size_t index)
{
    struct entry entry;
    memcpy(&entry, list + index * sizeof entry, sizeof entry);
    return (struct entry){.session = le64toh(entry.session), .until = le64toh(entry.until)};
}

static void write_entry(struct atl_buf *out, struct entry entry)
{
    const struct entry stored = {.session = htole64(entry.session), .until = htole64(entry.until)};
    atl_buf_add(out, &stored, sizeof stored);
}

bool atl_logouts_has(const char *list, size_t size, uint64_t session)
{
    for (size_t i = 0; i < size / sizeof(struct entry); i++)
        if (read_entry(list, i).session == session)
            return true;
    return false;
}

bool atl_logouts_add(const char *list, size_t size, uint64_t session, int64_t now, struct atl_buf *out)
{
    size_t kept = 0;
    for (size_t i = 0; i < size / sizeof(struct entry); i++) {
        struct entry entry = read_entry(list, i);
        if (entry.until < (uint64_t)now)
            continue;
        write_entry(out, entry);
        kept++;
    }
    /* The node that signed a ticket may have a clock that is ahead, and a node that checks it one that lags.
     */
    int64_t until = now + ATL_TICKET_LIFE + (int64_t)2 * ATL_TICKET_GRACE;
    write_entry(out, (struct entry){.session = session, .until = (uint64_t)until});
    return kept < ATL_LOGOUTS_MAX;
}
