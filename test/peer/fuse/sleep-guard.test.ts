// The announcement of a suspend, with stand-ins for the two programs of systemd.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { beforeSleep } from '../../../src/peer/mounts/sleep-guard.ts'
import { withFolder } from '../../content/store/stores.ts'

test('a waiting read delays a suspend, and is notified', { skip: process.platform !== 'linux' && 'logind' }, (t) =>
  withFolder(async (directory) => {
    const programs = {
      'systemd-inhibit': 'echo "$1 $2" >"$0.flags"; shift 4; exec "$@"',
      busctl: 'if [ -e "$0.asked" ]; then echo b true; else echo b false; fi; : >"$0.asked"',
    }
    for (const [name, script] of Object.entries(programs))
      await writeFile(`${directory}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 })
    const { PATH } = process.env
    t.after(() => Object.assign(process.env, { PATH }))
    process.env.PATH = `${directory}:${PATH}`
    await new Promise(beforeSleep)
    assert.equal(await readFile(`${directory}/systemd-inhibit.flags`, 'utf8'), '--what=sleep --mode=delay\n')
  }),
)
