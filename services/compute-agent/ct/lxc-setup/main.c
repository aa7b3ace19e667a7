/* atoll-lxc-setup SPEC_FILE: atoll-lxc-unpack for a root that has its files. It saves the loading of
 * libarchive. */
/*
 * Security of lxc-setup. User: root; the child that reads the files has the container's ids, no network and
 * only its volumes. Outside input: templates, and the files of containers.
 */
#include "ct/helper/fill.h"

int main(int argc, char **argv)
{
    return compute_ct_fill_main(argc, argv, NULL);
}
