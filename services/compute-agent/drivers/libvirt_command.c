/* Asks libvirt for the QEMU command of a domain. */
#include "drivers/libvirt_command.h"

#include "drivers/libvirt_api.h"

static const char *last_error(void)
{
    const virError *error = virGetLastError();
    return error != NULL && error->message != NULL ? error->message : "unknown error";
}

static void ignore_error(void *, virErrorPtr error)
{
    (void)error; /* libvirt would print it */
}

enum atl_code compute_libvirt_command(const char *uri, const char *xml, char **ret_command,
                                      struct atl_error *err)
{
    virSetErrorFunc(NULL, ignore_error);
    virConnectPtr connection = virConnectOpen(uri);
    if (connection == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot connect to libvirt: %s", last_error());
    char *command = ATL_LAZY(LIBVIRT, virConnectDomainXMLToNative)(connection, "qemu-argv", xml, 0);
    enum atl_code code = ATL_OK;
    if (command == NULL)
        code = atl_fail(err, ATL_E_STATE, NULL, "libvirt cannot build the command: %s", last_error());
    else
        *ret_command = command;
    (void)virConnectClose(connection); /* nothing was changed */
    return code;
}
