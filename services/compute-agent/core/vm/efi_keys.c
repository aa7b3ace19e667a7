/* Reads and extends EDK II's store of authenticated variables. The UEFI specification defines their data. */
#include "core/vm/efi_keys.h"

#include <string.h>

#include "pure/base/buf.h"

/* Offsets in the headers of the volume, the store, a variable and a list of signatures. */
constexpr int VOLUME_LENGTH_AT = 48;
constexpr int STORE_SIZE_AT = 16;
constexpr int STORE_BYTES = 28;
constexpr int GUID_BYTES = 16;
constexpr int STATE_AT = 2;
constexpr int ATTRIBUTES_AT = 4;
constexpr int NAME_SIZE_AT = 36;
constexpr int DATA_SIZE_AT = 40;
constexpr int VENDOR_AT = 44;
constexpr int VARIABLE_BYTES = 60;
constexpr int LIST_SIZE_AT = 16;
constexpr int LIST_BYTES = 28;
/* A state only loses bits, as flash memory does. */
constexpr int START_ID = 0x55aa;
constexpr int ADDED = 0x3f;
constexpr int BEING_REPLACED = 0x3e;
constexpr int DELETED = 0x3c;
constexpr int ERASED = 0xff;

static const char authenticated_store[] = "\x78\x2c\xf3\xaa\x7b\x94\x9a\x43\xa1\x80\x2e\x14\x4e\xc3\x77\x92";

static const struct key_variable {
    const char *name;
    const char *wide_name; /* UTF-16, with its NUL */
    const char *vendor;
    struct {
        const char *name;
        bool is_optional;
    } certificates[COMPUTE_EFI_CERTIFICATES];
} key_variables[] = {
    {"KEK",
     "K\0E\0K\0\0",
     "\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8c",
     {{"Microsoft Corporation KEK 2K CA 2023", false}}},
    {"db",
     "d\0b\0\0",
     "\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f",
     {{"Microsoft UEFI CA 2023", false},
      {"Windows UEFI CA 2023", false},
      {"Microsoft Option ROM UEFI CA 2023", true}}},
};

static size_t read_number(const uint8_t *at, size_t bytes)
{
    size_t number = 0;
    while (bytes-- > 0)
        number = number << 8 | at[bytes];
    return number;
}

static size_t align_variable(size_t offset)
{
    return (offset + 3) / 4 * 4;
}

/* A walk over the variables. After the last one, `at` is where the free space begins. */
struct walk {
    const uint8_t *store;
    size_t at;
    size_t size; /* of the variable at `at`; 0 before the first */
    size_t end;
};

/* The walk is empty and has end = 0 if the bytes are no store. */
static struct walk begin_walk(const uint8_t *store, size_t size)
{
    const size_t header = size >= VOLUME_LENGTH_AT + 2 ? read_number(store + VOLUME_LENGTH_AT, 2) : size;
    if (header + STORE_BYTES > size || memcmp(store + header, authenticated_store, GUID_BYTES) != 0)
        return (struct walk){.store = store};
    const size_t end = header + read_number(store + header + STORE_SIZE_AT, 4);
    return (struct walk){.store = store, .at = header + STORE_BYTES, .end = end <= size ? end : 0};
}

/* A VM that was stopped while it wrote a header has left it without a name and data. */
static size_t measure_variable(const uint8_t *header)
{
    const size_t name_bytes = read_number(header + NAME_SIZE_AT, 4);
    const size_t data_bytes = read_number(header + DATA_SIZE_AT, 4);
    const bool is_torn = header[STATE_AT] == ERASED || read_number(header + ATTRIBUTES_AT, 4) == UINT32_MAX ||
                         name_bytes == UINT32_MAX || data_bytes == UINT32_MAX;
    return VARIABLE_BYTES + (is_torn ? 0 : name_bytes + data_bytes);
}

static bool next_variable(struct walk *walk)
{
    walk->at = align_variable(walk->at + walk->size);
    walk->size = 0;
    if (walk->at + VARIABLE_BYTES > walk->end || read_number(walk->store + walk->at, 2) != START_ID)
        return false;
    const size_t size = measure_variable(walk->store + walk->at);
    walk->size = size <= walk->end - walk->at ? size : 0;
    return walk->size > 0;
}

static size_t name_size(const struct key_variable *variable)
{
    return 2 * (strlen(variable->name) + 1);
}

static bool is_version_of(const struct walk *walk, const struct key_variable *variable)
{
    const uint8_t *header = walk->store + walk->at;
    return walk->size > VARIABLE_BYTES && (header[STATE_AT] == ADDED || header[STATE_AT] == BEING_REPLACED) &&
           read_number(header + NAME_SIZE_AT, 4) == name_size(variable) &&
           memcmp(header + VENDOR_AT, variable->vendor, GUID_BYTES) == 0 &&
           memcmp(header + VARIABLE_BYTES, variable->wide_name, name_size(variable)) == 0;
}

/* Finds the version in force, as the firmware does. Its size is 0 if there is none. */
static struct walk find_variable(const uint8_t *store, size_t size, const struct key_variable *variable)
{
    struct walk found = {.store = store};
    for (struct walk walk = begin_walk(store, size); next_variable(&walk);) {
        if (!is_version_of(&walk, variable))
            continue;
        found = walk;
        if (store[walk.at + STATE_AT] == ADDED)
            break;
    }
    return found;
}

/* Returns the list of signatures that has the certificate, or NULL. */
static const uint8_t *find_certificate(const struct walk *found, const struct key_variable *variable,
                                       const char *name, size_t *ret_size)
{
    const size_t end = found->at + found->size;
    size_t at = found->at + VARIABLE_BYTES + name_size(variable);
    while (at + LIST_BYTES <= end) {
        const size_t size = read_number(found->store + at + LIST_SIZE_AT, 4);
        if (size < LIST_BYTES || size > end - at)
            return NULL;
        *ret_size = size;
        if (memmem(found->store + at, size, name, strlen(name)) != NULL)
            return found->store + at;
        at += size;
    }
    return NULL;
}

const char *compute_efi_keys_find_missing(const uint8_t *store, size_t size)
{
    for (const struct key_variable *variable = key_variables;
         variable < key_variables + ATL_COUNT(key_variables); variable++) {
        const struct walk found = find_variable(store, size, variable);
        size_t list_size = 0;
        for (size_t i = 0; i < COMPUTE_EFI_CERTIFICATES && variable->certificates[i].name != NULL; i++)
            if (!variable->certificates[i].is_optional &&
                find_certificate(&found, variable, variable->certificates[i].name, &list_size) == NULL)
                return variable->certificates[i].name;
    }
    return NULL;
}

/* Only erased space may be written. */
static enum atl_code append_variable(uint8_t *store, size_t size, struct atl_buf *version, size_t data_size,
                                     struct atl_error *err)
{
    struct walk walk = begin_walk(store, size);
    while (next_variable(&walk))
        continue;
    bool is_free = walk.at + version->length <= walk.end;
    for (size_t i = 0; is_free && i < version->length; i++)
        is_free = store[walk.at + i] == ERASED;
    if (!is_free)
        return atl_fail(err, ATL_E_LIMIT, "efidisk0",
                        "efidisk0: the variable store is full; its firmware frees space when the VM boots");

    version->data[STATE_AT] = ADDED;
    for (size_t i = 0; i < 4; i++)
        version->data[DATA_SIZE_AT + i] = (char)(data_size >> (8 * i));
    memcpy(store + walk.at, version->data, version->length);
    return ATL_OK;
}

static enum atl_code extend_variable(uint8_t *store, const uint8_t *firmware, size_t size,
                                     const struct key_variable *variable,
                                     struct compute_efi_enrolment *enrolment, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf version = {0};
    const struct walk own = find_variable(store, size, variable);
    const struct walk offered = find_variable(firmware, size, variable);
    if (own.size == 0)
        return atl_fail(
            err, ATL_E_STATE, "efidisk0",
            "efidisk0: the disk has no variable %s, so it was not created with pre-enrolled-keys=1",
            variable->name);

    atl_buf_add(&version, store + own.at, own.size);
    for (size_t i = 0; i < COMPUTE_EFI_CERTIFICATES && variable->certificates[i].name != NULL; i++) {
        const char *name = variable->certificates[i].name;
        size_t list_size = 0;
        if (find_certificate(&own, variable, name, &list_size) != NULL)
            continue;
        const uint8_t *list = find_certificate(&offered, variable, name, &list_size);
        if (list == NULL && variable->certificates[i].is_optional)
            continue;
        if (list == NULL)
            return atl_fail(
                err, ATL_E_ABSENT, NULL,
                "the firmware of this node lacks the certificate '%s'; install a newer package ovmf", name);
        atl_buf_add(&version, list, list_size);
        enrolment->added[enrolment->count++] = name;
    }
    if (version.length == own.size)
        return ATL_OK;
    return append_variable(store, size, &version, version.length - VARIABLE_BYTES - name_size(variable), err);
}

enum atl_code compute_efi_keys_append(uint8_t *store, const uint8_t *firmware, size_t size,
                                      struct compute_efi_enrolment *ret_enrolment, struct atl_error *err)
{
    struct compute_efi_enrolment enrolment = {0};
    if (begin_walk(store, size).end == 0)
        return atl_fail(err, ATL_E_STATE, "efidisk0", "efidisk0: the disk has no variable store of UEFI");
    for (size_t i = 0; i < ATL_COUNT(key_variables); i++)
        ATL_TRY(extend_variable(store, firmware, size, &key_variables[i], &enrolment, err));
    *ret_enrolment = enrolment;
    return ATL_OK;
}

void compute_efi_keys_commit(uint8_t *store, size_t size)
{
    for (size_t i = 0; i < ATL_COUNT(key_variables); i++) {
        uint8_t *older = NULL;
        for (struct walk walk = begin_walk(store, size); next_variable(&walk);) {
            if (!is_version_of(&walk, &key_variables[i]))
                continue;
            if (older != NULL)
                *older = DELETED;
            older = store + walk.at + STATE_AT;
        }
    }
}
