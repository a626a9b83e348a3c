// Homes whose directories have the same name get the same service name. One must not take over the service of the other.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { seededRandom } from '../../src/base/random.ts'
import { Autostart } from '../../src/peer/autostart/autostart.ts'
import { serviceFor } from '../../src/peer/autostart/system-services.ts'
import { Home } from '../../src/peer/home/home.ts'

function autostartIn(userHome: string, platform: string, disk: string, run = async (_command) => {}): Autostart {
  const system = {
    machine: async () => ({ platform, uid: 1000, userHome, hasSystemd: true }),
    command: () => ({ command: ['/usr/bin/potluck'], versionedPath: undefined }),
    run,
  }
  const path = join(userHome, disk, 'potluck')
  mkdirSync(path, { recursive: true })
  return new Autostart({ home: new Home(path), random: seededRandom(1), system })
}

for (const platform of ['linux', 'darwin'])
  test(`${platform}: a service belongs to its home, until that has moved`, async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-service-'))
    const on = (disk: string) => autostartIn(directory.path, platform, disk)
    const { file } = await on('first').install()
    const text = readFileSync(file, 'utf8')
    assert.partialDeepStrictEqual(await on('second').status(), { installed: false, running: false })
    await assert.rejects(on('second').install(), { code: 'SERVICE_FAILED', message: /another home.*first/ })
    await assert.rejects(on('second').remove(), { code: 'SERVICE_FAILED', message: /another home.*first/ })
    assert.equal(readFileSync(file, 'utf8'), text)

    symlinkSync(join(directory.path, 'first'), join(directory.path, 'link'), 'junction')
    assert.equal((await on('link').status()).installed, true)
    renameSync(join(directory.path, 'first'), join(directory.path, 'moved'))
    await on('moved').install()
    assert.match(readFileSync(file, 'utf8'), /moved/)
  })

test('a service that was disabled by hand is not reported as starting automatically', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-service-'))
  let isEnabled = false
  const autostart = autostartIn(directory.path, 'linux', 'disk', async (command) => {
    isEnabled ||= command.includes('enable')
    if (command.includes('is-enabled') && !isEnabled) throw new Error('disabled')
  })
  await autostart.install()
  isEnabled = false
  assert.partialDeepStrictEqual(await autostart.status(), { installed: true, enabled: false })
  await autostart.install()
  assert.equal((await autostart.status()).enabled, true)
})

test('the home is read back from the file of every service manager', () => {
  const odd = '/srv/100% "$$HOME" \\n\n<b>&lt;ü'
  for (const [platform, home] of Object.entries({ linux: odd, darwin: odd, win32: 'D:\\Zoë & co (2)\\potluck' })) {
    const machine = { platform, uid: 1000, userHome: '/home/anna', hasSystemd: true }
    const { text, homeIn } = serviceFor(machine, { home, isDefaultHome: false, command: ['p'], installId: '1' })!
    assert.equal(homeIn(text), home)
    assert.equal(homeIn(''), undefined)
  }
})

test('a login item that Task Manager has disabled is reported, and installing enables it', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-service-'))
  // Outside Windows, the path of the script is a name in the working directory.
  using scope = new DisposableStack()
  scope.adopt(process.cwd(), process.chdir)
  process.chdir(directory.path)
  const registry = new Map()
  const autostart = autostartIn('.', 'win32', 'disk', async ([, verb, key, , name, , type, , data]) => {
    if (verb === 'add') registry.set(key, `${type}    ${data}`)
    if (!registry.has(key)) throw new Error('not found')
    if (verb === 'delete') registry.delete(key)
    return `${key}\r\n    ${name}    ${registry.get(key)}\r\n`
  })
  await autostart.install()
  const approved = registry.keys().find((key) => key.includes('StartupApproved'))
  registry.set(approved, 'REG_BINARY    03000000A0B1C2D3E4F5DA01')
  assert.partialDeepStrictEqual(await autostart.status(), { installed: true, enabled: false })
  await autostart.install()
  assert.equal((await autostart.status()).enabled, true)
  registry.delete(approved)
  assert.equal((await autostart.status()).enabled, true)
  await autostart.remove()
  assert.equal(registry.size, 0)
})

const skip = process.platform === 'win32' && 'needs a POSIX shell'
const mac = { platform: 'darwin', uid: 501, userHome: '/Users/anna', hasSystemd: false }
const jobOf = (home: string, command = ['p']) =>
  serviceFor(mac, { home, isDefaultHome: true, command, installId: '1' })!

test('starting and removing wait until launchd has unloaded the old job', { skip }, () => {
  const { start, remove } = jobOf('/home')
  const fakes = `sleep() { left=$((left - 1)); }
    launchctl() { case $1 in print) [ $left -gt 0 ];; bootstrap) [ $left = 0 ];; esac; }`
  for (const [shell, flag, script, ...words] of [...start, ...remove]) {
    const run = (seconds) =>
      execFileSync(shell, [flag, `left=${seconds}; ${fakes}; ${script.replace('exec ', '')}`, ...words])
    run(0)
    run(20)
    assert.throws(() => run(99))
  }
})

test('launchd opens nothing in the home, and the log is still there', { skip }, () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'potluck-service-'))
  const { text, log } = jobOf(home.path, ['/bin/sh', '-c', 'echo started >&2'])
  assert.match(text, /StandardErrorPath<\/key><string>\/Users\/anna\/Library\/Logs\/org.potluck.log</)
  const [program, ...words] = text
    .matchAll(/^ {4}<string>(.*)</gm)
    .map(([, word]) => word.replaceAll('&gt;', '>').replaceAll('&amp;', '&'))
  assert.throws(() => execFileSync(program, words))
  writeFileSync(join(home.path, 'config.json'), '{}')
  execFileSync(program, words)
  assert.equal(readFileSync(log, 'utf8'), 'started\n')
})

test('a job that launchd has disabled is reported, and installing enables it', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-service-'))
  let state = ''
  const autostart = autostartIn(directory.path, 'darwin', 'disk', async (command) => {
    if (command.join().includes('launchctl enable')) state = 'enabled'
    return `"org.potluck" => disabled\n"org.potluck-potluck" => ${state}`
  })
  for (const off of ['disabled', 'true']) {
    const { file } = await autostart.install()
    assert.match(readFileSync(file, 'utf8'), /MaterializeDatalessFiles<\/key><true/)
    assert.equal((await autostart.status()).enabled, true)
    state = off
    assert.equal((await autostart.status()).enabled, false)
  }
})

test('the weight of a unit follows the priority setting', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-service-'))
  const autostart = autostartIn(directory.path, 'linux', 'disk')
  const installedText = async () => readFileSync((await autostart.install()).file, 'utf8')
  assert.match(await installedText(), /^CPUWeight=30$/m)

  writeFileSync(join(directory.path, 'disk/potluck/config.json'), '{"version": 1, "priority": "normal"}')
  assert.doesNotMatch(await installedText(), /CPUWeight/)
})
