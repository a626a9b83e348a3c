// A household under a real systemd, as an ordinary user with the default settings: set up with seven commands, rebooted, and burned.
// The friend has used release 0.3.0 before. The NAS has no polkit.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { payloadFiles } from '../../../tools/exe/payload.ts'
import { installRelease, lacksRelease } from '../../twins/last-release.ts'
import { until } from '../../twins/until.ts'
import { internet, machinesMissing, Town } from './machines.ts'

const skip = (await machinesMissing()) || (await lacksRelease('4f50e2f'))
const webhook = `http.createServer((q, r) => q.on('data', (d) => console.log(String(d))).on('end', () => r.end())).listen(80, '${internet}')`
const sums = 'cd photos && sha256sum *'
const lineIn = (said) => /potluck[12]-\S{50,}/.exec(said)[0]
const shows = (machine, what, holds) => until(what, async () => holds(await machine.status()), { everyMs: 500 })
const isSafe = ({ safety, membersAlive, problems }) =>
  /safe on 3/.test(safety?.message) && membersAlive === 3 && problems.length === 0
const lacksDisk = ({ problems }) => problems?.some(({ kind }) => kind === 'disk')

test('a household with a laptop, a NAS and a friend', { skip }, async (t) => {
  await using town = new Town()
  await town.open()
  const nodes = town.serve(join(import.meta.dirname, '../../twins/rendezvous-nodes.ts'), internet)
  const world = { town, nodes, alerts: town.serve('--eval', webhook), program: payloadFiles() }
  for (const [name, house] of Object.entries({ laptop: 1, nas: 1, friend: 2 }))
    world[name] = await town.machine(name, house)
  for (const step of [upgradeUnderTheService, setUp, setUpAgain, rebootEach, bootWithoutTheDisk, restoreAfterAFire]) {
    await step(world)
    t.diagnostic(`${step.name} has passed`)
  }
})

async function upgradeUnderTheService({ friend, program }) {
  await using release = await installRelease('4f50e2f')
  await friend.install((await import(join(release.source, 'tools/exe/payload.ts'))).payloadFiles())
  await friend.boot()
  await friend.user('potluck service install')
  const { peerId } = await friend.status()
  await friend.user('mkdir notes; echo mine >notes/a; potluck folder share notes && potluck wait')
  await friend.install(program)
  assert.match(await friend.user('! potluck status'), /potluck 0\.3\.0.* is older.*'potluck service restart'/)
  assert.match(await friend.user('potluck service status'), /\(0\.3\.0\) is older.*'potluck service restart'/)
  assert.doesNotMatch(await friend.user('potluck service restart && potluck status'), /is older/)
  assert.match(await friend.user('potluck service stop; potluck members || true'), /'potluck service start'/)
  assert.match(await friend.user('! sudo potluck service install'), /has a service of the user owner/)
  assert.match(await friend.user('potluck service start && potluck cat notes/a'), /mine$/)
  assert.equal((await friend.status()).peerId, peerId)
  const environment = 'cat /proc/$(systemctl --user show --property MainPID --value potluck)/environ'
  assert.match(await friend.user(environment), /UV_THREADPOOL_SIZE=16/)
}

async function setUp(world) {
  const { laptop, nas, friend, program } = world
  nas.write('etc/fstab', '/srv/disk /mnt/data none bind,nofail,x-systemd.requires=disk.service 0 0\n')
  nas.write(
    'etc/systemd/system/disk.service',
    '[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=/bin/sh /etc/disk\n',
  )
  nas.write('etc/disk', 'install -d -o owner /srv/disk')
  for (const machine of [laptop, nas]) await machine.install(program).then(() => machine.boot())
  await nas.root('systemctl mask --now polkit')
  world.sums = await laptop.user(
    `mkdir photos; for n in 1 2 3; do head -c 3M /dev/urandom >photos/$n.jpg; done; ${sums}`,
  )
  const nodes = world.nodes().trim()

  await laptop.user('potluck setup --presence sometimes --share photos')
  world.invite = lineIn(await laptop.user('potluck invite'))
  await nas.user('potluck setup', [
    ['Paste an invite', world.invite],
    ['Name of', ''],
    ['always on', 'yes'],
    ['folder to share', ''],
    ['data disk', '/mnt/dta'],
    ['not a directory', '/mnt/data'],
    ['URL for alerts', `http://${internet}/`],
    ['Use sudo', ''],
  ])
  world.roleInvite = lineIn(
    await laptop.user(`potluck invite --friend cabin --rendezvous ${nodes}`, [['make it private?', 'y']]),
  )
  await nas.user(`potluck config rendezvous ${nodes}`)
  assert.match(await friend.user(`potluck setup --invite ${world.roleInvite}`), /second home/)
  await shows(laptop, 'it asks for a kit', ({ safety }) => /potluck kit create/.test(safety.mend))
  world.kit = JSON.parse(await laptop.user('potluck --json --quiet kit create')).key

  await shows(laptop, 'all is safe', isSafe)
  assert.match(world.alerts(), /Test alert from nas/)
  assert.ok(Number.parseInt(await nas.root('du -sm /mnt/data'), 10) >= 9)
}

async function setUpAgain({ laptop, nas, friend, invite, roleInvite }) {
  const state = 'cat .potluck*/api.json .potluck*/config.json .potluck*/*.key'
  for (const [machine, flags] of [
    [laptop, '--presence sometimes --share photos'],
    [nas, `--invite ${invite} --disk /mnt/data --alerts http://${internet}/`],
    [friend, `--invite ${roleInvite}`],
  ]) {
    const before = await machine.user(state)
    assert.deepEqual(JSON.parse(await machine.user(`potluck --json --quiet setup ${flags}`)).changed, [])
    assert.equal(await machine.user(state), before)
  }
  const withoutLinger = 'sudo loginctl disable-linger owner; potluck doctor; sudo loginctl enable-linger owner'
  assert.match(await nas.user(withoutLinger), /MEND service: .*log out/)
}

async function rebootEach({ laptop, nas, friend }) {
  for (const machine of [laptop, nas, friend]) await machine.reboot()
  await shows(laptop, 'all is safe after the reboots', isSafe)
  assert.deepEqual([(await friend.status()).members, (await friend.status('.potluck-friend')).members], [1, 3])
  assert.match(await nas.root('journalctl --boot --identifier potluck'), /nas is ready/)
}

async function bootWithoutTheDisk({ laptop, nas, alerts }) {
  nas.write('etc/disk', 'exit 1')
  await nas.reboot()
  await shows(laptop, 'the laptop hears of the missing disk', lacksDisk)
  await until('the alert arrives', () => /"begin","kind":"disk"/.test(alerts()))
  assert.equal(await nas.root('ls -A /mnt/data'), '')
  nas.write('etc/disk', 'until test -e /run/spinning; do sleep 1; done')
  await nas.reboot()
  await shows(nas, 'the disk is late', lacksDisk)
  await nas.root('touch /run/spinning')
  await shows(laptop, 'all is safe with the late disk', isSafe)
}

async function restoreAfterAFire({ town, laptop, nas, program, kit, sums: before }) {
  await Promise.all([laptop.cutPower(), nas.cutPower()])
  const fresh = await town.machine('new', 1)
  await fresh.install(program)
  await fresh.boot()
  assert.match(
    await fresh.user('sudo potluck service install'),
    /home directory \/home\/owner\/\.potluck, and runs as owner/,
  )
  await fresh.status()
  await fresh.user(`potluck setup && potluck kit restore ${kit} .`)
  assert.equal(await fresh.user(sums), before)
  const declined = await fresh.user('! potluck --home apart setup && test ! -e apart', [['a separate peer', '']])
  assert.match(declined, /runs potluck already, as a system service with the home directory \/home\/owner/)
  assert.match(await fresh.user('! potluck service restart'), /sudo/)
  assert.match(await fresh.user('sudo potluck service restart && ! sudo potluck config name other'), /without sudo/)
  assert.equal(await fresh.root('find /home/owner -user root -o -name "*.service"; find /root -name .potluck'), '')
}
