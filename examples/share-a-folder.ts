// Two peers in one process share a folder: a file travels to the second peer, and an edit travels back.
// In your own project, import from 'potluck'.
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createPeer } from '../src/index.ts'

/** Peers synchronize in the background. Polls for up to a minute. */
async function waitUntil(condition: () => Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(60_000)
  while (!(await condition())) await setTimeout(100, undefined, { signal })
}

function readTodo(directory: string): Promise<string> {
  return readFile(join(directory, 'todo.txt'), 'utf8').catch(() => '')
}

const root = await mkdtemp(join(tmpdir(), 'potluck-example-'))
try {
  const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
  await using desktop = await createPeer({ home: join(root, 'desktop'), name: 'desktop', ...local })
  await using laptop = await createPeer({ home: join(root, 'laptop'), name: 'laptop', ...local })
  await laptop.join((await desktop.invite()).line)

  const desktopNotes = join(root, 'desktop-notes')
  await mkdir(desktopNotes)
  await writeFile(join(desktopNotes, 'todo.txt'), 'swim')
  await desktop.folders.share(desktopNotes, { name: 'notes' })

  const laptopNotes = join(root, 'laptop-notes')
  await waitUntil(async () => (await Array.fromAsync(laptop.folders.list())).length > 0)
  await laptop.folders.open('notes', laptopNotes)
  await waitUntil(async () => (await readTodo(laptopNotes)) === 'swim')
  console.log(`laptop received: ${await readTodo(laptopNotes)}`)

  await writeFile(join(laptopNotes, 'todo.txt'), 'swim and read')
  await waitUntil(async () => (await readTodo(desktopNotes)) === 'swim and read')
  console.log(`desktop received: ${await readTodo(desktopNotes)}`)

  for await (const { machine, size } of desktop.folders.versions('notes', 'todo.txt'))
    console.log(`version by ${machine}: ${size} bytes`)
} finally {
  await rm(root, { recursive: true, force: true })
}
