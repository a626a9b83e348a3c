// The main job, run with an installed command: two peers, a shared folder of 300 files, and the page. It imports nothing from
// the checkout, so that it also runs inside the Docker image.
//
//   node test/install/main-job.ts PATH_OF_POTLUCK
import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'

const loopback = '--listen /ip4/127.0.0.1/tcp/0 --api 127.0.0.1:0 --gateway 127.0.0.1:0 --no-mdns --no-upnp'.split(' ')

const files = Array.from({ length: 300 }, (_, index) => ({
  path: `album ${index % 3}/phöto ${index}.jpg`,
  bytes: Buffer.alloc(index === 0 ? 3_000_000 : 10 * index, `${index} `),
}))

/** On Windows, npm and the commands that it installs are batch files, which need a shell. */
function start(command, args, options) {
  const common = { ...options, stdio: ['ignore', 'pipe', 'pipe'] }
  if (!command.endsWith('.cmd')) return spawn(command, args, common)
  return spawn([command, ...args].map((word) => `"${word}"`).join(' '), { ...common, shell: true })
}

/** Returns the output of a command that must succeed. */
export async function run(command, args, options) {
  const child = start(command, args, options)
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  assert.equal(code, 0, `${command} ${args.join(' ')}\n${stdout}${stderr}`)
  return stdout.trim()
}

export async function writeFiles(directory) {
  for (const { path, bytes } of files) {
    await mkdir(dirname(join(directory, path)), { recursive: true })
    await writeFile(join(directory, path), bytes)
  }
}

export async function checkFiles(directory) {
  for (const { path, bytes } of files) assert.ok(bytes.equals(await readFile(join(directory, path))), path)
}

async function eventually(check) {
  const deadline = AbortSignal.timeout(120_000)
  for (;;) {
    try {
      return await check()
    } catch (error) {
      if (deadline.aborted) throw error
      await setTimeout(200)
    }
  }
}

/** Fetches the page and every script, library and style sheet that it refers to. */
async function checkPage(api) {
  const urls = new Set([new URL('/', api).href])
  for (const url of urls) {
    const response = await fetch(url)
    assert.equal(response.status, 200, url)
    const references = (await response.text()).matchAll(/"(\/page\/[^"$]+)"|(?:from |import\()'(\.[^']+\.js)'/g)
    for (const [, absolute, relative] of references) urls.add(new URL(absolute ?? relative, url).href)
  }
  for (const path of ['/page/lib/preact.js', '/page/peer.js']) assert.ok(urls.has(new URL(path, api).href), path)
}

/** Where `setfattr` works, this also shows that the native module for extended attributes was installed. */
async function checkRemoteEdit(local, remote) {
  await writeFile(local, 'question')
  const hasAttribute = spawnSync('setfattr', ['-n', 'user.tag', '-v', 'red', local]).status === 0
  await eventually(async () => assert.equal(await readFile(remote, 'utf8'), 'question'))
  await writeFile(remote, 'answer')
  await eventually(async () => assert.equal(await readFile(local, 'utf8'), 'answer'))
  if (hasAttribute) assert.equal(await run('getfattr', ['--only-values', '-n', 'user.tag', local]), 'red')
}

/** The single executable has no decoder, and says so. */
async function checkThumbnail(command, { cwd, env }, hasThumbnails) {
  await writeFile(
    join(cwd, 'dot.gif'),
    Buffer.from('R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7', 'base64'),
  )
  await run(command, ['--home', 'first', 'folder', 'put', 'photos', 'dot.gif'], { cwd, env })
  const thumbnail = run(command, ['--home', 'first', 'folder', 'thumbnail', 'photos', 'dot.gif'], { cwd, env })
  if (hasThumbnails) assert.match(await thumbnail, /^RIFF.+WEBP/s)
  else await assert.rejects(thumbnail, /cannot make thumbnails/)
}

/** hyperdht and its native code were installed if it writes to the bootstrap node, which is a socket of this job. */
async function checkRendezvous(potluck) {
  await using node = createSocket('udp4')
  await once(node.bind(0, '127.0.0.1'), 'listening')
  const asked = once(node, 'message')
  await potluck('first', 'config', 'rendezvous', `127.0.0.1:${node.address().port}`)
  await asked
}

async function checkMount(potluck, cwd) {
  await potluck('second', 'mount', 'photos', 'mounted')
  assert.ok(files[0].bytes.equals(await readFile(join(cwd, 'mounted', files[0].path))))
  await potluck('second', 'unmount', 'mounted')
}

export async function startPeer(scope, command, home, options) {
  const child = start(command, ['--home', home, '--json', 'start', ...loopback], options)
  const [stderr, closed] = [text(child.stderr), once(child, 'close')]
  scope.defer(async () => {
    if (process.platform === 'win32') execFileSync('taskkill', ['/pid', String(child.pid), '/t', '/f'])
    else child.kill('SIGTERM')
    const [code] = await closed
    if (process.platform !== 'win32') assert.equal(code, 0, await stderr)
    assert.doesNotMatch(await stderr, /\(node:\d+\)/, 'Node.js prints no warning')
  })
  const failed = closed.then(async () => assert.fail(`the peer did not start: ${await stderr}`))
  const [line] = await Promise.race([once(createInterface({ input: child.stdout }), 'line'), failed])
  return JSON.parse(line)
}

export async function mainJob(command, env = process.env, { hasThumbnails = true, hasFuse = false } = {}) {
  await using scope = new AsyncDisposableStack()
  const cwd = await mkdtemp(join(tmpdir(), 'potluck-job-'))
  scope.defer(() => rm(cwd, { recursive: true, force: true, maxRetries: 5 }))
  const potluck = async (home, ...args) =>
    JSON.parse(await run(command, ['--home', home, '--json', '--timeout', '120s', ...args], { cwd, env }))

  await writeFiles(join(cwd, 'photos'))
  const { api } = await startPeer(scope, command, 'first', { cwd, env })
  await potluck('second', 'join', (await potluck('first', 'invite')).line)
  await startPeer(scope, command, 'second', { cwd, env })

  await potluck('first', 'folder', 'share', 'photos')
  await eventually(async () => assert.equal((await potluck('second', 'folder', 'ls')).name, 'photos'))
  await potluck('second', 'folder', 'open', 'photos', 'replica')
  await eventually(() => checkFiles(join(cwd, 'replica')))
  await checkRemoteEdit(join(cwd, 'photos/note.txt'), join(cwd, 'replica/note.txt'))

  const { cid } = await potluck('first', 'add', 'photos')
  await potluck('second', 'get', cid, '-o', 'fetched')
  await checkFiles(join(cwd, 'fetched'))
  await checkPage(api)
  await checkThumbnail(command, { cwd, env }, hasThumbnails)
  if (hasFuse) await checkMount(potluck, cwd)
  await checkRendezvous(potluck)
}

if (import.meta.main) {
  await mainJob(process.argv[2] ?? 'potluck', process.env, { hasThumbnails: !process.argv.includes('--no-thumbnails') })
  console.log('two peers shared and fetched 300 files, and the page loads')
}
