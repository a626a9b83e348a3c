// A peer in a worker thread that ends in the middle of its writes. A crash of the process would fail the whole file.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { createPeer } from '../../../src/index.ts'

const entry = new URL('../../../src/index.ts', import.meta.url).href
const writer = (ending) => `
  const { parentPort, workerData: { entry, settings, round } } = require('node:worker_threads')
  parentPort.on('message', () => { ${ending} })
  import(entry).then(({ createPeer }) => createPeer(settings)).then((peer) => {
    let count = 0
    const write = async () => {
      while (count < 10000) {
        const record = round + ' ' + count++
        parentPort.postMessage([(await peer.add(Buffer.from(record))).cid, record])
      }
    }
    for (let lane = 0; lane < 16; lane++) write()
  })`

test('the process survives, and the home opens with every acknowledged record', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'potluck-worker-'))
  const settings = { home: join(directory.path, 'home'), listen: [], mdns: false, upnp: false }
  const records = new Map()
  const endings = ['process.exit()', 'throw new Error("a bug")', undefined]

  for (const [round, ending] of [...endings, ...endings].entries()) {
    const worker = new Worker(writer(ending), { eval: true, execArgv: [], workerData: { entry, settings, round } })
    const enough = records.size + 100
    worker.on('error', ({ message }) => assert.equal(message, 'a bug'))
    worker.on('message', ([cid, record]) => {
      if (records.set(cid, record).size !== enough) return
      if (ending) worker.postMessage('end')
      else void worker.terminate()
    })
    await new Promise((resolve) => worker.on('exit', resolve))
    assert.ok(records.size >= enough)
  }

  await using peer = await createPeer(settings)
  for (const [cid, record] of records) assert.equal(await text(peer.cat(cid)), record)
})
