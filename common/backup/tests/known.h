/* Answers of tests/formats/pbsblob.py. The key is the bytes 0 to 31, and the IV the bytes 100 to 115. */
#ifndef ATL_BACKUP_TESTS_KNOWN_H
#define ATL_BACKUP_TESTS_KNOWN_H

/* Of "atoll". */
static const char known_plain[] = "42ab3807be8370a1ee1bea4861746f6c6c";
static const char known_encrypted[] =
    "7b6785be222d4cf0efb7b3886465666768696a6b6c6d6e6f7071727343947d9e9f6a23984c97bfc6"
    "285d129ab9c72c3d88";
/* Of 50 times "atoll ". */
static const char known_compressed[] =
    "31b958426fb6a37f324ad8c328b52ffd602c006d00003061746f6c6c20010023514b11";
static const char known_both[] =
    "e6591bbf0bbfd80b4f4d73866465666768696a6b6c6d6e6f707172737e467d9a7f8f7026aea1beb8"
    "11202bdbf0066cac843827b5b2f99de833b880097a7058e3cda4f1";
static const char known_digest[] = "6ff42abf8491708338bf20202831331dab528282ec2197d8fb14b854a60202c2";
static const char known_keyed_digest[] = "20f7125664b605d96aca82ad23abcffa3290c45ee0bab2ffa4d00ab8f1c536da";
static const char known_fingerprint[] =
    "0e:ab:d4:46:0b:6e:b9:ca:34:50:23:de:e2:b7:78:c7:90:e5:4a:16:83:b9:65:9c:0a:57:ae"
    ":19:90:90:15:9b";
/* SHA-256 of whole index files. */
static const char known_fixed_index[] = "c4148928e991b9d3167e93c34b63b74fd76408120493130ec350b8d0a15db514";
static const char known_dynamic_index[] = "03090c7961281e6bfc448f88ba121961b81a9ee6ac4777b2d7de89b35e7014fc";
/* The passphrase is "open". */
static const char known_locked_key[] =
    "{\"kdf\": {\"PBKDF2\": {\"iter\": 10, \"salt\": \"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
    "AAAA=\"}}, \"created\": \"2026-01-31T12:00:00+01:00\", \"data\": \"ZGVmZ2hpamtsbW5vcHFyc"
    "1CDTMF4nuk7WIlnp189IRCpM1BWYiX0vxGWzXw1EJfdYwz9bjlVojwalx4zpN8ikw==\"}";

#endif
