/* Finds the drivers for virtual machines and containers by name. */
#include "drivers/driver.h"

#include <dlfcn.h>
#include <string.h>

#include "drivers/lxc_driver.h"
#include "io/process.h"

/* Returns a fake driver, or NULL. Only a build for tests has the module with the fakes beside its programs.
 */
static const void *load_fake(const char *name, const char *symbol)
{
    if (strcmp(name, "fake") != 0)
        return NULL;
    ATL_FREE_AT_EXIT char *path = atl_process_sibling_dup("compute-fakes.so");
    void *module = dlopen(path, RTLD_NOW);
    return module != NULL ? dlsym(module, symbol) : NULL;
}

const struct compute_driver *compute_driver_find(const char *name)
{
    if (strcmp(name, compute_libvirt_driver.name) == 0)
        return &compute_libvirt_driver;
    return load_fake(name, "compute_fake_driver");
}

const struct compute_ct_driver *compute_ct_driver_find(const char *name)
{
    if (strcmp(name, compute_ct_real_driver.name) == 0)
        return &compute_ct_real_driver;
    return load_fake(name, "compute_ct_fake_driver");
}
