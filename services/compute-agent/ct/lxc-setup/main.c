/* atoll-lxc-setup SPEC_FILE: atoll-lxc-unpack for a root that has its files. It saves the loading of
 * libarchive. */
#include "ct/helper/fill.h"

int main(int argc, char **argv)
{
    return compute_ct_fill_main(argc, argv, NULL);
}
