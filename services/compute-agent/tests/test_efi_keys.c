/* The enrolment of certificates after a VM was stopped in the middle of a write. */
#include "atl_test.h"

#include <string.h>

#include "core/vm/efi_keys.h"

constexpr int SIZE = 1024;
constexpr int FIRST_AT = 80;
constexpr int HEADER_BYTES = 60;
constexpr int LIST_BYTES = 28;

static const char kek[] = "\x61\xdf\xe4\x8b\xca\x93\xd2\x11\xaa\x0d\x00\xe0\x98\x03\x2b\x8cK\0E\0K\0\0";
static const char db[] = "\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f"
                         "d\0b\0\0";

/* `name` begins with the vendor. The data is one list with the text. Returns the offset of the next one. */
static size_t put_variable(uint8_t *store, size_t at, const char *name, size_t name_size, const char *text)
{
    uint8_t *list = store + at + HEADER_BYTES + name_size - 16;
    const size_t list_size = LIST_BYTES + strlen(text) + 1;
    memset(store + at, 0, HEADER_BYTES);
    memcpy(store + at, "\xaa\x55\x3f", 4);
    store[at + 36] = (uint8_t)(name_size - 16);
    store[at + 40] = (uint8_t)list_size;
    memcpy(store + at + 44, name, name_size);
    memset(list, 0, LIST_BYTES);
    list[16] = (uint8_t)list_size;
    memcpy(list + LIST_BYTES, text, strlen(text) + 1);
    return ((size_t)(list - store) + list_size + 3) / 4 * 4;
}

static size_t put_store(uint8_t *store, const char *kek_text, const char *db_text)
{
    static const char header[] =
        "\x34\0\0\0\x78\x2c\xf3\xaa\x7b\x94\x9a\x43\xa1\x80\x2e\x14\x4e\xc3\x77\x92\xcc\x03\0";
    memset(store, 0xff, SIZE);
    memcpy(store + 48, header, sizeof header);
    return put_variable(store, put_variable(store, FIRST_AT, kek, sizeof kek, kek_text), db, sizeof db,
                        db_text);
}

static void the_new_variables_follow_a_torn_header_directly(void **)
{
    uint8_t firmware[SIZE];
    (void)put_store(firmware, "Microsoft Corporation KEK 2K CA 2023",
                    "Microsoft UEFI CA 2023, Windows UEFI CA 2023");
    for (size_t written = 2; written <= HEADER_BYTES; written++) {
        uint8_t store[SIZE];
        struct compute_efi_enrolment enrolment;
        const size_t end = put_store(store, "old", "old");
        memcpy(store + end, store + FIRST_AT, written);
        store[end + 2] = 0xff; /* the firmware sets the state afterwards */
        assert_int_equal(compute_efi_keys_append(store, firmware, SIZE, &enrolment, NULL), ATL_OK);
        assert_memory_equal(store + end + HEADER_BYTES, "\xaa\x55\x3f", 3);
        assert_int_equal(store[FIRST_AT + 2], 0x3f);

        compute_efi_keys_commit(store, SIZE);
        assert_int_equal(store[FIRST_AT + 2], 0x3c);
        assert_int_equal(compute_efi_keys_append(store, firmware, SIZE, &enrolment, NULL), ATL_OK);
        assert_int_equal(enrolment.count, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_new_variables_follow_a_torn_header_directly)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
