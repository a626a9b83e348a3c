// The files and commands that are generated for service managers. Tests must not change what runs on a machine, so
// nothing is installed: a fake systemctl accepts every command.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { serviceFor } from '../../src/peer/autostart/system-services.ts'
import { Shell } from '../twins/shell.ts'

const anna = { platform: 'linux', uid: 1000, userHome: '/home/anna', hasSystemd: true }
const options = {
  home: '/home/anna/.potluck',
  isDefaultHome: true,
  command: ['/usr/bin/node', '--max-semi-space-size=4', '/opt/potluck/launch.js'],
  installId: '0123',
}

test('a user gets a service that outlives the session, and waits for the home', () => {
  const service = serviceFor(anna, options)!
  assert.equal(service.file, '/home/anna/.config/systemd/user/potluck.service')
  assert.match(
    service.text,
    /^ExecStart="\/usr\/bin\/node" "--max-semi-space-size=4" "\/opt\/potluck\/launch.js" "--home" "\/home\/anna\/.potluck" "start" "--no-create"$/m,
  )
  // systemd retries a failed ExecStartPre, and never a failed dependency.
  assert.doesNotMatch(service.text, /^(Requires|BindsTo|Condition|Assert)/m)
  assert.match(service.text, /^ExecStartPre=\/usr\/bin\/test -f "\/home\/anna\/.potluck\/config.json"$/m)
  assert.deepEqual(service.linger, ['loginctl', 'enable-linger'])
  assert.deepEqual(service.remove, [['systemctl', '--user', 'disable', '--now', 'potluck']])
})

test('a service is installed, installed again, and removed', async () => {
  await using shell = await Shell.open()
  await shell.machine('server', {}, { ordinary: true })
  const unit = join(shell.home('server'), '.config/systemd/user/potluck.service')
  const type = async (line: string) => await shell.type('server', `potluck service ${line}`)
  assert.match((await type('status')).stdout, /^not installed$/m)
  const silent = await type('install')
  assert.equal(silent.code, 0, silent.stderr)
  assert.match(silent.stdout, /^potluck is installed but does not answer yet, .* its log: journalctl/m)
  // Now the played service has a peer that comes up.
  const restart = `echo '{"token":"new"}' >"$HOME/.potluck/api.json"`
  await writeFile(
    join(shell.folder, 'bin/systemctl'),
    `#!/bin/sh\ncase "$*" in *restart*) ${restart};; esac\necho running\n`,
  )
  const { code, stdout, stderr } = await type('install')
  assert.equal(code, 0, stderr)
  assert.match(stdout, /^potluck runs, and starts with this machine; its log: journalctl --user -u potluck$/m)
  assert.match(await readFile(unit, 'utf8'), /^ExecStart=.* "start" "--no-create"$/m)
  assert.match((await type('status')).stdout, /^potluck runs$/m)
  assert.equal((await type('remove')).code, 0)
  await assert.rejects(readFile(unit), { code: 'ENOENT' })
  assert.match((await type('remove')).stderr, /there is no service potluck/)
})

test('root gets a system service, and another home directory gets a separate service', () => {
  const service = serviceFor({ ...anna, uid: 0 }, { ...options, home: '/srv/big disk', isDefaultHome: false })!
  assert.equal(service.file, '/etc/systemd/system/potluck-bigdisk.service')
  assert.match(service.text, /WantedBy=multi-user.target/)
  assert.equal(service.linger, undefined)
})

test('special characters in the path of the home directory are escaped for systemd and launchd', () => {
  const odd = { ...options, home: '/srv/100% "$HOME" \\ <b>&' }
  const unit = serviceFor(anna, odd)!.text
  assert.ok(unit.includes('"--home" "/srv/100%% \\"$$HOME\\" \\\\ <b>&" "start"'), unit)
  const plist = serviceFor({ ...anna, platform: 'darwin' }, odd)!.text
  assert.ok(plist.includes('<string>/srv/100% "$HOME" \\ &lt;b&gt;&amp;</string>'), plist)
})

test('a program whose path systemd rejects is run through the shell, and line breaks are escaped', () => {
  for (const node of ["/home/o'brien/node", '/home/pc$/node', '/home/WORK\\anna/node']) {
    const unit = serviceFor(anna, { ...options, home: '/srv/a\nb', command: [node] })!.text
    assert.match(unit, /^ExecStart="\/bin\/sh" "-c" "exec \\"\$\$@\\"" "potluck" "\/home\/.*\/node" "--home"/m)
    assert.match(unit, /"--home" "\/srv\/a\\nb" "start" "--no-create"$/m)
  }
})

test('there is no service on a system without a service manager', () => {
  assert.equal(serviceFor({ ...anna, hasSystemd: false }, options), undefined)
  assert.equal(serviceFor({ ...anna, platform: 'freebsd' }, options), undefined)
})
