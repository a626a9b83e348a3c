// What real peers log at the most verbose level, with libp2p's log turned on.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { Machine } from '../compat/old-cluster.ts'
import { ok, writeTree } from '../compat/peers.ts'
import { reservedPort } from '../twins/ports.ts'
import { Program } from '../twins/program.ts'
import { until } from '../twins/until.ts'

async function startVerbose(program, name, invite, ...flags) {
  const machine = new Machine(name, program)
  if (invite) await ok(machine, 'join', invite)
  await ok(machine, 'config', 'log.level', 'debug')

  const { env } = process
  process.env = { ...env, DEBUG: '*,*:trace' }
  try {
    machine.peer = await program.start(machine.home, '--log', 'json', ...flags)
  } finally {
    process.env = env
  }

  return machine
}

async function secretsIn({ home }) {
  const read = async (name) => (await readFile(join(home, name), 'utf8')).trim()

  return [await read('cluster.key'), await read('identity.key'), JSON.parse(await read('api.json')).token]
}

async function useCredentials(anna) {
  const key = await ok(anna, 'key', 'create', 'backup')
  const link = await anna.api.links.create('secret-diary', { password: 'right-password' })

  for (const password of ['wrong-password', 'right-password'])
    await fetch(`${link.url}/missing`, { headers: { authorization: `Basic ${btoa(`:${password}`)}` } })

  const closed = `127.0.0.1:${await reservedPort()}`
  await anna.api.config('alerts.heartbeat', `http://${closed}/heartbeat-token`)

  return [key.secret, /link\/([^/]+)/.exec(link.url)[1], 'right-password', 'wrong-password', 'heartbeat-token']
}

test('logs hold no secret, and no name that their machine may not read', async () => {
  await using program = await Program.open()
  const anna = await startVerbose(program, 'anna', undefined, '--gateway', '127.0.0.1:0')

  const invites = []
  for (const role of ['member', 'storage']) invites.push((await anna.api.invite({ role })).line)
  const member = await startVerbose(program, 'member', invites[0])
  const friend = await startVerbose(program, 'friend', invites[1])
  const machines = [anna, member, friend]

  for (const name of ['secret-diary', 'family-photos']) {
    await writeTree(program.path(name), { [`${name}-file`]: `${name}-content` })
    await anna.api.folders.share(program.path(name), { private: name === 'secret-diary' })
  }
  await anna.api.names.set('family-name', 'family-value')
  await ok(anna, 'wait')

  const secrets = [...invites, ...(await useCredentials(anna))]
  for (const machine of machines) secrets.push(...(await secretsIn(machine)))
  await anna.api.rotate()
  secrets.push(...(await secretsIn(anna)))

  // The survivors log their failed requests.
  for (const machine of machines) {
    await machine.run('status')
    await machine.peer.end('SIGKILL')
  }

  const logs = await Promise.all(machines.map(({ peer }) => peer.stderr))
  for (const log of logs) {
    assert.ok(log.includes('"level":"debug"'))
    assert.ok(log.includes('libp2p:tcp'))
    for (const secret of secrets) assert.ok(!log.includes(secret), `${secret} is logged`)
  }
  assert.equal(/.*secret-diary.*/.exec(logs[1])?.[0], undefined)
  assert.equal(/.*(secret-diary|family-).*/.exec(logs[2])?.[0], undefined)
})

test('a running peer follows log.level, and a path cannot forge a line', async () => {
  await using program = await Program.open()
  const peer = await program.start('home\nerror: forged')

  for (const level of ['error', 'info']) {
    await ok(peer, 'config', 'log.level', level)
    await ok(peer, 'rotate')
  }
  await peer.end('SIGTERM')

  const log = await peer.stderr
  assert.equal(log.match(/has a new secret/g).length, 1)
  assert.match(log, /home\\u000aerror: forged/)
  assert.doesNotMatch(log, /^(error|debug): /m)
})

test('a peer that joined while running logs by name who goes away and returns', async () => {
  await using program = await Program.open()
  const nas = await program.start('nas', '--name', 'nas')
  const laptop = await program.start('laptop')
  let log = ''
  laptop.process.stderr.on('data', (chunk) => {
    log += chunk
  })
  await ok(laptop, 'join', (await ok(nas, 'invite')).line)
  await until('the name', async () => (await laptop.run('members')).lines.some(({ name }) => name === 'nas'))

  await nas.end('SIGKILL')
  await until('the absence', () => log.includes('member nas does not answer any more'))

  await program.start('nas', '--listen', nas.addresses[0].replace(/\/p2p\/.*/, ''))
  await until('the return', () => log.includes('member nas answers again'))
})
