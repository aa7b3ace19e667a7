/* What clients send to a console: a terminal takes no input before the login, and the readers always
 * advance. */
#include <string.h>

#include "core/console/rfb.h"
#include "core/console/spice.h"
#include "core/console/term.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *bytes = (const char *)data;
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct compute_term term = {.login = "a@pve:t"};
    bool has_login = size >= 8 && memcmp(data, "a@pve:t\n", 8) == 0;
    enum compute_term_event event = COMPUTE_TERM_MORE;
    size_t used = 0;
    for (size_t at = 0; at < size && event != COMPUTE_TERM_FAULT; at += used) {
        event = compute_term_read(&term, bytes + at, size - at, &out, &used);
        atl_assert(used > 0);
        atl_assert(has_login ||
                   (out.length == 0 && (event == COMPUTE_TERM_MORE || event == COMPUTE_TERM_FAULT)));
    }
    struct compute_rfb rfb = {.password = "secret"};
    enum compute_rfb_event result = compute_rfb_read(&rfb, bytes, size, &out, &used);
    atl_assert(result != COMPUTE_RFB_MORE || used == size);
    struct compute_spice spice = {0};
    for (size_t at = 0; at < size; at += used) {
        compute_spice_read_client(&spice, bytes + at, size - at);
        used = compute_spice_read_server(&spice, bytes + at, 1 + data[at] % (size - at));
        atl_assert(used > 0 && used <= size - at);
    }
    return 0;
}
