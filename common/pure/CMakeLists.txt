pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
pkg_check_modules(UTF8PROC REQUIRED IMPORTED_TARGET libutf8proc)
atl_core(atl_pure
  base/action.c base/arena.c base/base.c base/buf.c base/coded.c base/drain.c base/error.c base/foreign.c base/map.c
  base/nul_list.c base/number.c base/reason.c base/revision.c base/throttle.c base/upid.c
  formats/calendar.c formats/command.c formats/format.c formats/format_net.c formats/ip.c formats/json_read.c formats/json_strict.c formats/letters.c
  formats/lines.c formats/lines_decode.c formats/pattern.c formats/resolver.c formats/ssh_keys.c formats/stored_format.c
  formats/exec_frame.c formats/pattern_words.c formats/publish.c formats/socket_table.c formats/url.c formats/utf8.c
  formats/warnings.c formats/xml.c
  codec/audit.c codec/codec_encode.c codec/codec_fields.c codec/codec_guest.c codec/codec_json.c codec/codec_lenient.c
  codec/codec_message.c codec/codec_params.c codec/codec_parse.c codec/codec_property.c codec/codec_rows.c
  codec/codec_sections.c codec/codec_setting.c codec/codec_text.c codec/codec_validate.c codec/contract.c
  codec/guest_file.c codec/guest_identity.c codec/json_write.c codec/newer.c codec/preview.c codec/remote.c codec/workers.c
  storage/archive_name.c storage/ceph.c storage/claim.c storage/pve_limits.c storage/qcow2.c storage/retention.c
  storage/smart.c storage/storage_map.c storage/storage_types.c storage/volid.c storage/worker_error.c storage/worker_verb.c
  guest/hardware.c guest/lxc_keys.c guest/mount_paths.c guest/tags.c
  config/cluster_options.c config/file_kinds.c config/files.c
  LIBS atl_proto PkgConfig::PROTOBUFC PkgConfig::JSONC PkgConfig::PCRE2 PkgConfig::UTF8PROC)

pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
atl_core(atl_identity access/roles.c access/acl.c access/acl_text.c access/acl_check.c access/assertion.c access/ticket.c
  access/logouts.c formats/base64.c formats/digest.c access/retired.c config/collection.c config/collection_change.c
  codec/preview_digest.c guest/former_guest.c access/isolate.c access/leader.c access/only_choice.c access/seats.c
  access/site_proof.c LIBS atl_pure atl_proto PkgConfig::CRYPTO)

atl_core(atl_ties guest/ties.c LIBS atl_identity atl_pure atl_proto)

atl_core(atl_console formats/websocket.c access/console_ticket.c LIBS PkgConfig::CRYPTO)

atl_core(atl_replica storage/replica_record.c LIBS atl_pure atl_proto)

atl_core(atl_references guest/guest_owner.c config/marks.c config/references.c config/reference_readers.c
  config/firewall_file.c config/firewall_read.c config/firewall_switches.c config/exemptions.c LIBS atl_identity atl_pure
  atl_proto)

atl_core(atl_backup_jobs storage/backup_jobs.c LIBS atl_pure atl_proto)

atl_core(atl_bin guest/bin.c LIBS atl_identity atl_pure atl_proto)
