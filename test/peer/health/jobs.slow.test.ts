// Background jobs of real peers reach the status and the metrics, and the other members.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { metricsOf, metricsText } from '../../../src/interfaces/http/metrics.ts'
import { Cluster, eventually, type Machine } from '../../twins/cluster.ts'

const jobProblems = async ({ peer }: Machine) => (await peer.status()).problems.filter(({ kind }) => kind === 'job')

test('a public host whose port is taken is a problem on every member, until the port is free', async () => {
  const squatter = createServer().listen(0, '127.0.0.1').unref()
  await once(squatter, 'listening')
  await using machines = new Cluster()
  const settings = { 'public.listen': [`/ip4/127.0.0.1/tcp/${squatter.address().port}`], 'public.bootstrap': [] }
  const server = await machines.start('server', settings)
  const laptop = await machines.invite(server, 'laptop')

  await eventually('the other member knows', async () => (await jobProblems(laptop)).length === 1)
  assert.match((await jobProblems(server))[0].message, /'serving published content' keeps failing/)
  const metrics = metricsText(metricsOf(await server.peer.status(), { cpuSeconds: 0, memoryBytes: 0 }))
  assert.ok(metrics.includes('potluck_problems{kind="job"} 1\n'))

  squatter.close()
  await eventually('it has ended', async () => (await jobProblems(laptop)).length === 0)
})

test('a follow whose owner is offline is a note, and one with a damaged state is a problem', async () => {
  await using machines = new Cluster()
  const owner = await machines.start('owner')
  const guest = await machines.start('guest')
  const { cid } = await owner.peer.addAll([{ path: 'one', content: '1' }])
  const { ticket } = await owner.peer.links.create(cid, { ticket: true })
  await guest.peer.get(ticket, { output: guest.at('album'), follow: true })

  await owner.stop()
  await eventually('the status says so', async () => /album is not updated/.test((await guest.peer.status()).notices))
  assert.deepEqual(await jobProblems(guest), [])

  await guest.stop()
  for (const entry of readdirSync(guest.at('home/follows'), { recursive: true, withFileTypes: true }))
    if (entry.isFile()) writeFileSync(`${entry.parentPath}/${entry.name}`, 'damaged')
  await guest.start()
  assert.match((await jobProblems(guest))[0].message, /stored state cannot be read/)
})

test('a link whose content cannot be updated is a problem until it is removed', async () => {
  await using machines = new Cluster()
  const owner = await machines.start('owner')
  await owner.peer.names.set('site', (await owner.peer.addAll([{ path: 'one', content: '1' }])).cid)
  const { ticket } = await owner.peer.links.create('site', { ticket: true })

  await owner.peer.names.set('site', (await owner.peer.dag.put({ neither: 'file nor directory' })).cid)
  await owner.stop()
  await owner.start()
  await eventually('it is a problem', async () =>
    /link to site is not updated/.test((await jobProblems(owner))[0]?.message),
  )

  await owner.peer.links.remove(ticket)
  await eventually('it has ended', async () => (await jobProblems(owner)).length === 0)
})
