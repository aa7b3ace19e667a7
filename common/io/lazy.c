/* Loads a shared library at its first use; see lazy.h. */
#include "io/lazy.h"

#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

constexpr int EXIT_NOT_LOADED = 127;

void *atl_lazy_find(const char *library, const char *function)
{
    void *handle = dlopen(library, RTLD_LAZY | RTLD_NODELETE); /* later calls only look up the name */
    void *address = handle != NULL ? dlsym(handle, function) : NULL;
    if (address == NULL) {
        (void)fprintf(stderr, "cannot load %s: %s\n", function, dlerror());
        _exit(EXIT_NOT_LOADED);
    }
    (void)dlclose(handle);
    return address;
}
