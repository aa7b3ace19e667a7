/* The header of a VM's saved memory; see memory_image.h. */
#include "core/vm/memory_image.h"

#include <string.h>

constexpr int BLOCK = 4096;
constexpr int SPARE = 16384;
constexpr int VERSION = 2;
constexpr int ROUNDS_MAX = 5;
static const uint64_t device_bytes = UINT64_C(768) << 20; /* video memory, firmware and device state */

static void add_number(struct atl_buf *out, size_t value)
{
    for (int i = 0; i < 4; i++)
        atl_buf_char(out, (char)(value >> (8 * i)));
}

const char *compute_memory_domain(const char *xml, struct atl_arena *arena)
{
    static const char last[] = "<qemu:arg value='defer'/>";
    const char *begin = strstr(xml, "<qemu:arg value='-incoming'/>");
    const char *end = begin != NULL ? strstr(begin, last) : NULL;
    return end != NULL ? atl_arena_format(arena, "%.*s%s", (int)(begin - xml), xml, end + strlen(last)) : xml;
}

void compute_memory_header(const char *xml, struct atl_buf *out)
{
    size_t end = (COMPUTE_MEMORY_XML_AT + strlen(xml) + BLOCK) / BLOCK * BLOCK + SPARE;
    atl_buf_text(out, "LibvirtQemudSave");
    add_number(out, VERSION);
    add_number(out, end - COMPUTE_MEMORY_XML_AT);
    add_number(out, 1); /* the guest was running */
    while (out->length < COMPUTE_MEMORY_XML_AT)
        atl_buf_char(out, '\0');
    atl_buf_text(out, xml);
    while (out->length < end)
        atl_buf_char(out, '\0');
}

uint64_t compute_memory_volume_bytes(uint64_t memory_bytes)
{
    return 2 * memory_bytes + device_bytes;
}

bool compute_memory_must_pause(uint64_t memory_bytes, uint64_t sent_bytes, uint64_t rounds)
{
    return rounds > ROUNDS_MAX || sent_bytes > memory_bytes;
}
