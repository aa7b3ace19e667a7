pkg_check_modules(JSONC REQUIRED IMPORTED_TARGET json-c)
pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET libpcre2-8)
atl_core(atl_pure archive_name.c audit.c retention.c base.c coded.c error.c arena.c buf.c utf8.c letters.c nul_list.c number.c pattern.c format.c format_net.c contract.c
  calendar.c map.c ceph.c claim.c cluster_options.c drain.c foreign.c hardware.c pve_limits.c resolver.c lines.c lines_decode.c ip.c reason.c upid.c warnings.c workers.c worker_error.c worker_verb.c
  codec_lenient.c codec_rows.c codec_setting.c file_kinds.c files.c lxc_keys.c mount_paths.c ssh_keys.c tags.c revision.c
  codec_fields.c codec_parse.c codec_property.c codec_validate.c codec_params.c codec_encode.c codec_json.c json_read.c json_write.c
  codec_message.c codec_text.c codec_guest.c guest_identity.c codec_sections.c newer.c preview.c remote.c qcow2.c smart.c storage_map.c storage_types.c stored_format.c throttle.c url.c volid.c LIBS atl_proto PkgConfig::PROTOBUFC PkgConfig::JSONC PkgConfig::PCRE2)

pkg_check_modules(CRYPTO REQUIRED IMPORTED_TARGET libcrypto)
atl_core(atl_identity roles.c acl.c acl_text.c acl_check.c assertion.c ticket.c logouts.c base64.c digest.c retired.c
  collection.c collection_change.c former_guest.c isolate.c leader.c seats.c site_proof.c
  LIBS atl_pure atl_proto PkgConfig::CRYPTO)

atl_core(atl_ties ties.c LIBS atl_identity atl_pure atl_proto)

atl_core(atl_console websocket.c console_ticket.c LIBS PkgConfig::CRYPTO)

atl_core(atl_replica replica_record.c LIBS atl_pure atl_proto)

atl_core(atl_references guest_owner.c marks.c references.c reference_readers.c firewall_file.c firewall_read.c
  firewall_switches.c exemptions.c LIBS atl_identity atl_pure atl_proto)

atl_core(atl_backup_jobs backup_jobs.c LIBS atl_pure atl_proto)

atl_core(atl_bin bin.c LIBS atl_identity atl_pure atl_proto)
