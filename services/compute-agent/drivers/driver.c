/* The list of hypervisor drivers. */
#include "drivers/driver.h"

#include <string.h>

#include "pure/array.h"

const struct compute_driver *compute_driver_find(const char *name)
{
    static const struct compute_driver *const all[] = {&compute_libvirt_driver, &compute_fake_driver};
    return ATL_FIND_POINTER(all, ATL_COUNT(all), name, name);
}
