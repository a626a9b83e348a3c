// Which parts of the bundle a command loads. Each part that it has loaded leaves a file in the compile cache.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'

const root = join(import.meta.dirname, '../..')
execFileSync(process.execPath, ['tools/bundle.js', '--if-stale'], { cwd: root })

const top = mkdtempSync(join(tmpdir(), 'potluck-parts-'))
after(() => rmSync(top, { recursive: true, force: true }))
const file = join(top, 'file')
writeFileSync(file, 'content')
const onLoopback = ['--listen', '/ip4/127.0.0.1/tcp/0']
const newCache = () => mkdtempSync(join(top, 'cache-'))

function launch(args: string[], cache = newCache()) {
  const child = spawn(process.execPath, [join(root, 'src/cli/launch.js'), '--home', join(top, 'home'), ...args], {
    env: { ...process.env, NODE_COMPILE_CACHE: cache },
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  const ended = once(child, 'close')
  const printed = Promise.race([once(child.stdout, 'data'), ended])
  const stop = async () => {
    child.kill()
    await ended
  }
  return { ended, printed, [Symbol.asyncDispose]: stop }
}

/** Runs a command, `send` only until its ticket. */
async function partsOf(args: string[], cache = newCache()): Promise<string[]> {
  {
    await using command = launch(args, cache)
    if (args[0] === 'send') assert.match(String(await command.printed), /ticket/)
    else assert.deepEqual(await command.ended, [0, null])
  }
  const files = readdirSync(cache, { withFileTypes: true }).filter((entry) => entry.isFile())
  return files.map(({ name }) => name.split('-')[1] ?? 'main').sort()
}

const needsSignals = { skip: process.platform === 'win32' && 'a killed command saves no cache' }

test('with a running peer, commands load only the client', needsSignals, async () => {
  await using peer = launch([
    'start',
    ...onLoopback,
    '--api',
    '127.0.0.1:0',
    '--gateway',
    '127.0.0.1:0',
    '--no-mdns',
    '--no-upnp',
  ])
  await peer.printed

  for (const args of [['status'], ['add', file], ['send', file]]) assert.deepEqual(await partsOf(args), ['main'])
  assert.deepEqual(await partsOf(['pin', 'ls']), ['commands', 'main'])
})

test(
  'without a peer, send loads no more than the store and the network, and reuses its code',
  needsSignals,
  async () => {
    const cache = newCache()
    assert.deepEqual(await partsOf(['send', file, ...onLoopback], cache), ['commands', 'main', 'send'])

    const { ino } = statSync(join(cache, 'send-send'))
    await partsOf(['send', file, ...onLoopback], cache)
    assert.equal(statSync(join(cache, 'send-send')).ino, ino)
  },
)

test('an error from another part keeps its class, and so its exit code', async () => {
  await using command = launch(['add', '--no-pin', join(top, 'missing')])
  assert.deepEqual(await command.ended, [3, null])
})

test('every export that a part fetches from another one is offered there', () => {
  const directory = join(root, 'dist/bundle')
  const parts = ['main', 'commands', 'send', 'rest'].map((part) => readFileSync(join(directory, `${part}.js`), 'utf8'))
  const uses = [...parts.join('').matchAll(/\.fromPart\(("\w+","[^"]+","[^"]+")\)/g)].map(([, use]) => use)
  assert.ok(uses.some((use) => use.includes('WebSocketServer')))

  // The parts run in another process, since their modules would be second copies of those that other tests load.
  const script = `
    const { runJoined } = await import(${JSON.stringify(pathToFileURL(join(root, 'src/cli/joined.js')))})
    const { fromPart } = runJoined(${JSON.stringify(join(directory, 'main.js'))})
    const uses = [${uses.map((use) => `[${use}]`)}]
    console.log(JSON.stringify(uses.filter((use) => fromPart(...use) === undefined)))`
  const missing = execFileSync(process.execPath, ['--input-type=module'], { input: script, encoding: 'utf8' })
  assert.deepEqual(JSON.parse(missing), [])
})

// If it fails, an add reads each file on the main thread instead, and only takes three times as long.
test('the bundled thread for small files reads and hashes them', async () => {
  await using thread = new Worker(join(root, 'dist/bundle/file-thread.js'), { execArgv: [] })
  thread.postMessage({ do: 'read', paths: [file], mostBytes: 100, hashes: true })

  const [{ results, cids }] = await once(thread, 'message')
  assert.deepEqual(results, ['content'.length])
  assert.deepEqual(Buffer.from(cids).subarray(-32), hash('sha256', 'content', 'buffer'))
})
