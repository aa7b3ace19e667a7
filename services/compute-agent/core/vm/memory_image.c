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

const char *compute_memory_domain(struct atl_xml *domain, struct atl_arena *arena)
{
    struct atl_xml *option =
        atl_xml_find_by(atl_xml_child(domain, "commandline"), "arg", "value", "-incoming");
    if (option != NULL && atl_xml_has(option->sibling, "value", "defer")) {
        atl_xml_remove(option->sibling);
        atl_xml_remove(option);
    }
    return atl_xml_write(domain, arena);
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
