// Tests of the requests that import machines.
import { deepStrictEqual as equal } from 'node:assert';
import { test } from 'node:test';
import { createParams, networksOf } from '../core/machine-import';

const MACHINE = {
    'create-args': { name: 'web', bios: 'ovmf' },
    disks: { scsi0: { volid: 'esx:dc/ds/web.vmdk', size: 1 }, scsi1: { size: 2 ** 30 + 1 } },
    net: {
        net0: { model: 'vmxnet3', macaddr: '00:0C:29:00:00:01', network: 'LAN' },
        net1: { model: 'e1000', network: 'DMZ' },
    },
    'efi-options': 'efitype=4m',
};

test('a machine gets its disks, and a bridge for each chosen network', () => {
    equal(networksOf([MACHINE, MACHINE]), ['DMZ', 'LAN']);
    equal(
        createParams(MACHINE, { storage: 'a', bridges: { LAN: 'vmbr1' }, keepsMacs: true, start: 'live' }),
        {
            name: 'web',
            bios: 'ovmf',
            scsi0: 'a:0,import-from=esx:dc/ds/web.vmdk',
            scsi1: 'a:2',
            net0: 'vmxnet3=00:0C:29:00:00:01,bridge=vmbr1',
            net1: 'e1000',
            efidisk0: 'a:1,efitype=4m',
            'live-restore': 1,
        },
    );
});
