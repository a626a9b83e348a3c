// The Syncthing of a benchmark contacts nobody.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { countOf } from '../../../src/lab/bench/folder.ts'
import { isolatedConfig } from '../../../src/lab/bench/others/syncthing.ts'
import { withFolder } from '../../content/store/stores.ts'

const address = 'tcp://127.0.0.1:1'
const generated = `<listenAddress>tcp://0.0.0.0:4</listenAddress>
  <listenAddress>dynamic+https://relays.example/endpoint</listenAddress>
  <listenAddress>quic://0.0.0.0:4</listenAddress>
  <globalAnnounceEnabled>true</globalAnnounceEnabled> <localAnnounceEnabled>true</localAnnounceEnabled>
  <relaysEnabled>true</relaysEnabled> <natEnabled>true</natEnabled> <stunKeepaliveStartS>180</stunKeepaliveStartS>
  <crashReportingEnabled>true</crashReportingEnabled> <urAccepted>0</urAccepted>
  <autoUpgradeIntervalH>12</autoUpgradeIntervalH> <reconnectionIntervalS>60</reconnectionIntervalS>
  <setLowPriority>true</setLowPriority>`

test('only one address remains, and every outside service is off', () => {
  const values = isolatedConfig(generated, address).match(/(?<=>)[^<\s]+/g)
  assert.deepEqual(values, [address, 'false', 'false', 'false', 'false', '0', 'false', '-1', '0', '1', 'false'])
})

test('a version that has renamed a setting is not started', () => {
  assert.throws(() => isolatedConfig(generated.replaceAll('natEnabled', 'nat'), address), /no setting natEnabled/)
})

test('its marker file does not count as a file that has arrived', () =>
  withFolder(async (folder) => {
    mkdirSync(join(folder, '.stfolder'))
    for (const name of ['.stfolder/syncthing-folder-1.txt', 'file']) writeFileSync(join(folder, name), '')
    assert.equal(await countOf(folder), 1)
  }))
