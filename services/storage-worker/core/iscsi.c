/* iSCSI: addresses, names of LUNs, and the answers of targets, the kernel and iscsiadm. */
#include "core/iscsi.h"

#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

#define DIGITS       "0123456789"
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS
constexpr int NAME_BYTES_MAX = 223;
constexpr int HOST_BYTES_MAX = 253;
constexpr int ID_BYTES_MAX = 150;
constexpr int TARGETS_MAX = 1000;

static bool consists_of(const char *text, const char *allowed, size_t max_bytes)
{
    const size_t length = strlen(text);
    return length > 0 && length <= max_bytes && strspn(text, allowed) == length;
}

bool worker_portal_read(const char *text, struct atl_arena *arena, struct worker_portal *ret_portal)
{
    char *host = atl_arena_strndup(arena, text, strcspn(text, ","));
    char *colon = strrchr(host, ':');
    char *port = atl_arena_strdup(arena, "3260");
    if (colon != NULL && (host[0] == '[' ? colon[-1] == ']' : colon == strchr(host, ':'))) {
        *colon = '\0';
        port = colon + 1;
    }
    if (host[0] == '[' && host[strlen(host) - 1] == ']') {
        host[strlen(host) - 1] = '\0';
        host++;
    }
    if (!consists_of(host, ALPHANUMERIC "_.:-", HOST_BYTES_MAX) || host[0] == '-' ||
        !consists_of(port, DIGITS, 5))
        return false;
    *ret_portal = (struct worker_portal){
        .host = host,
        .port = port,
        .text = atl_arena_format(arena, strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s", host, port)};
    return true;
}

bool worker_iscsi_name_ok(const char *name)
{
    return (atl_text_begins(name, "iqn.") || atl_text_begins(name, "eui.") ||
            atl_text_begins(name, "naa.")) &&
           consists_of(name, ALPHANUMERIC "_.:-", NAME_BYTES_MAX);
}

const char *worker_initiator_find(char *text)
{
    while (text != NULL) {
        char *value = strsep(&text, "\n");
        if (strcmp(atl_text_trim(strsep(&value, "=")), "InitiatorName") != 0 || value == NULL)
            continue;
        value = atl_text_trim(value);
        return worker_iscsi_name_ok(value) ? value : NULL;
    }
    return NULL;
}

void worker_targets_add(Atoll__Storage__V1__WorkerReply *reply, size_t *capacity, const char *target,
                        const char *portal, struct atl_arena *arena)
{
    struct worker_portal address;
    if (reply->n_findings >= TARGETS_MAX || !worker_iscsi_name_ok(target) ||
        !worker_portal_read(portal, arena, &address))
        return;
    auto finding = pb_storage_worker_finding_new(arena);
    pb_storage_worker_finding_copy_name(finding, arena, target);
    finding->detail = address.text;
    pb_storage_worker_reply_add_findings(reply, arena, capacity, finding);
}

void worker_targets_read(char *text, struct atl_arena *arena, Atoll__Storage__V1__WorkerReply *reply)
{
    size_t capacity = 0;
    while (text != NULL) {
        char *target = atl_text_trim(strsep(&text, "\n"));
        const char *portal = strsep(&target, " ");
        if (target != NULL)
            worker_targets_add(reply, &capacity, target, portal, arena);
    }
}

/* --- SCSI --- */

static uint64_t read_big_endian(const uint8_t *data, size_t bytes)
{
    uint64_t value = 0;
    for (size_t i = 0; i < bytes; i++)
        value = value << 8 | data[i];
    return value;
}

/* The header and each entry have 8 bytes. QEMU can address only the first level of a LUN. */
size_t worker_luns_read(const uint8_t *data, size_t size, uint16_t ret_luns[WORKER_LUNS_MAX])
{
    const uint64_t listed_bytes = size >= 8 ? read_big_endian(data, 4) : 0;
    size_t count = 0;
    for (size_t at = 8; at + 8 <= size && at <= listed_bytes && count < WORKER_LUNS_MAX; at += 8)
        if (read_big_endian(data + at + 2, 6) == 0)
            ret_luns[count++] = (uint16_t)read_big_endian(data + at, 2);
    return count;
}

bool worker_serial_is(const uint8_t *data, size_t size, const char *serial)
{
    constexpr int HEAD_BYTES = 4;
    constexpr int SERIAL_PAGE = 0x80;
    if (size < HEAD_BYTES || data[0] != 0 || data[1] != SERIAL_PAGE)
        return false;
    const char *text = (const char *)data + HEAD_BYTES;
    const size_t end = strnlen(text, data[3] < size - HEAD_BYTES ? data[3] : size - HEAD_BYTES);
    size_t start = end;
    while (start > 0 && text[start - 1] != ' ')
        start--;
    return end - start == strlen(serial) && memcmp(text + start, serial, end - start) == 0;
}

uint64_t worker_capacity_read(const uint8_t *data, size_t size)
{
    if (size < 12)
        return 0;
    const uint64_t last_block = read_big_endian(data, 8);
    const uint64_t block_bytes = read_big_endian(data + 8, 4);
    return block_bytes > 0 && last_block < INT64_MAX / block_bytes ? (last_block + 1) * block_bytes : 0;
}

/* udev puts the type of the id before it, and joins its words with underscores. */
const char *worker_lun_id(const char *wwid, struct atl_arena *arena)
{
    static const char *const types[] = {"t10.", "eui.", "naa."};
    size_t type = 0;
    while (type < ATL_COUNT(types) && strncmp(wwid, types[type], 4) != 0)
        type++;
    if (type == ATL_COUNT(types) || strlen(wwid) > ID_BYTES_MAX)
        return NULL;
    char *id =
        atl_arena_format(arena, "scsi-%zu%s", type + 1, atl_text_trim(atl_arena_strdup(arena, wwid + 4)));
    char *to = id;
    for (const char *at = id; *at != '\0'; at++)
        if (*at != ' ' || at[1] != ' ')
            *to++ = strchr(ALPHANUMERIC "_.+-", *at) != NULL ? *at : '_';
    *to = '\0';
    return strlen(id) > strlen("scsi-3") ? id : NULL;
}

const char *worker_lun_id_of_name(const char *name)
{
    const char *id = name + strspn(name, DIGITS ".");
    return id > name && atl_text_begins(id, "scsi-") ? id : NULL;
}
