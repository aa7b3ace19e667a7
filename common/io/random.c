/* Random bytes from the kernel. */
#include "io/random.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

bool atl_random_bytes(void *bytes, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t count = getrandom((char *)bytes + done, size - done, 0);
        if (count < 0 && errno != EINTR)
            return false;
        if (count > 0)
            done += (size_t)count;
    }
    return true;
}

void atl_random_bytes_or_abort(void *bytes, size_t size)
{
    bool has_random_bytes = atl_random_bytes(bytes, size);
    atl_assert(has_random_bytes);
}

char *atl_random_uuid(char text[ATL_UUID_SIZE])
{
    uint16_t parts[8];
    atl_random_bytes_or_abort(parts, sizeof parts);
    (void)snprintf(text, ATL_UUID_SIZE, "%04x%04x-%04x-4%03x-a%03x-%04x%04x%04x", parts[0], parts[1],
                   parts[2], parts[3] & 0xfff, parts[4] & 0xfff, parts[5], parts[6], parts[7]);
    return text;
}
