/* The names and documents of OCI registries. All texts are untrusted; results live in the arena. */
#ifndef STORAGE_CORE_IMAGES_REGISTRY_H
#define STORAGE_CORE_IMAGES_REGISTRY_H

#include "pure/base/arena.h"
#include "pure/base/error.h"

constexpr int STORAGE_LAYERS_MAX = 256;
constexpr int STORAGE_MANIFEST_MAX = 4 << 20;

struct storage_reference {
    const char *host;   /* with its port; "registry-1.docker.io" for Docker Hub */
    const char *name;   /* "library/nginx" */
    const char *tag;    /* NULL: none */
    const char *digest; /* "sha256:HEX", or NULL */
};

/* Reads [HOST/]NAME[:TAG][@sha256:HEX]. Errors: ATL_E_INVALID for `field`. */
enum atl_code storage_reference_parse(const char *text, const char *field, struct atl_arena *arena,
                                      struct storage_reference *ret_reference, struct atl_error *err);
/* The default name of the template: "nginx_latest.tar", "ghcr.io_owner_app_1.0.tar". */
char *storage_reference_file(const struct storage_reference *reference, const char *arch,
                             struct atl_arena *arena);

struct storage_blob {
    const char *digest; /* "sha256:HEX" */
    uint64_t size_bytes;
};

struct storage_manifest {
    const char *media_type;
    struct storage_blob selected; /* of an index: the manifest for the architecture; otherwise no digest */
    struct storage_blob *blobs;   /* of an image: its configuration, and then each different layer */
    size_t count;
};

/*
 * Reads an index or the manifest of an image. arch: "amd64", "arm/v7".
 * Errors: ATL_E_INVALID; ATL_E_ABSENT the index lacks the architecture, and the text lists those that it has.
 */
enum atl_code storage_manifest_read(const char *text, size_t length, const char *arch,
                                    struct atl_arena *arena, struct storage_manifest *ret_manifest,
                                    struct atl_error *err);

/* Checks the configuration of an image. Errors: ATL_E_INVALID it is not for Linux on this architecture. */
enum atl_code storage_image_config_check(const char *text, size_t length, const char *arch,
                                         struct atl_error *err);

#endif
