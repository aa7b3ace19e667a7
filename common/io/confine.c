/* The first words of a command that reads a user's image. */
#include "io/confine.h"

#include <string.h>
#include <sys/socket.h>

#include "io/process.h"

const char *atl_confine_program(struct atl_arena *arena)
{
    return atl_process_sibling("atoll-confine", arena);
}

const char *atl_confine_option(const char *format, bool is_written)
{
    if (strcmp(format, "qcow2") == 0)
        return is_written ? ATL_CONFINE_WRITE_CHAIN : ATL_CONFINE_READ_CHAIN;
    return is_written ? ATL_CONFINE_WRITE : ATL_CONFINE_READ;
}

bool atl_confine_grant(int socket, const char *option, const char *path)
{
    ATL_FREE_AT_EXIT char *message = atl_format("%s %s", option, path);
    return send(socket, message, strlen(message), MSG_NOSIGNAL | MSG_DONTWAIT) > 0;
}
