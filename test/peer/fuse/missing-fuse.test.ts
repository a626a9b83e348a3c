// What a user is told on a system that cannot mount.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingFuseText } from '../../../src/peer/mounts/text.ts'

test('a missing part of FUSE is named, with the WebDAV steps of the system', () => {
  for (const [system, code, pattern] of [
    ['linux', 'EFUSEDEPENDENCY', /libfuse3.*apt install fuse3.*dav:\/\//],
    ['linux', 'EFUSEHELPER', /fusermount3.*apt install fuse3/],
    ['linux', 'EFUSEDEVICE', /modprobe.*--device \/dev\/fuse/],
    ['linux', 'EFUSEBINARY', /^its message.*--webdav/],
    ['darwin', 'EMACFUSEDEPENDENCY', /macFUSE.*Finder/],
    ['win32', undefined, /--webdav.*key create.*rclone mount/],
  ] as const)
    assert.match(String(missingFuseText(system, code, 'its message')), pattern)
  for (const code of [undefined, 'ENOSPC']) assert.equal(missingFuseText('linux', code), undefined)
})
