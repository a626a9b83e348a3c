// Runs every command line of the documentation, each page from top to bottom as a reader would, in one cluster of real
// peers. Placeholders (CID, `potluck2-…`, an address) are replaced by real values, and the files that a page mentions
// are provided. A new page is included automatically; any extra setup that it needs belongs here.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, test } from 'node:test'
import { Shell } from '../twins/shell.ts'
import { until } from '../twins/until.ts'

const root = new URL('../../', import.meta.url)
let shell: Shell

const files = {
  'photos/beach.jpg': 'sand',
  'photos/secret.txt': 'a secret',
  'photos/notes.txt': 'hello',
  'photos/2026/beach.jpg': 'more sand',
  'photos/2026/blurred.jpg': 'sand, perhaps',
  'photos/summer/beach.jpg': 'sand and sun',
  'notes/todo.txt': 'swim',
  'notes/todo (conflict of ben, 2026-12-24 18.05.11).txt': 'swim and read',
  'diary/monday.txt': 'rain',
  'beach.jpg': 'a third beach',
  'film.mov': Buffer.alloc(100_000, 1),
  'handbook/intro.md': '# Welcome',
  'index.html': '<h1>Welcome</h1>',
  'docker/compose.yaml': '',
}

interface Line {
  text: string
  /** What is said beside it. */
  comment: string
  /** The code block that it is in. */
  block: string
}

function linesOf(page: string): Line[] {
  const blocks = [...page.matchAll(/^```\w*\n([\s\S]*?)^```$/gm)].map((match) => match[1]!)
  return blocks.flatMap((block) =>
    [...block.matchAll(/^\$ (.*)$/gm)].map(([, line = '']) => {
      const [text = '', ...comment] = line.split(/\s+#\s/)
      return { text, comment: comment.join(' '), block }
    }),
  )
}

/** Who types it: the first machine, unless the page says otherwise. */
function machineOf({ text, comment, block }: Line): string {
  if (/rented machine/.test(comment) || /start --hub/.test(text)) return 'hub'
  if (/potluck --home \/tmp\//.test(text)) return 'trial'
  if (/potluck join potluck2-/.test(block)) return 'attic'
  if (/departing machine|second machine/.test(comment)) return 'attic'
  if (/folder recover/.test(text)) return 'new'
  if (/^potluck service/.test(text)) return 'server'
  return 'desk'
}

const running = new Map<string, () => Promise<number | null>>()
const known = { cid: '', invite: '', hubInvite: '', hub: '', key: '', holder: '' }
/** Lines that turn roles on, which ends the invites that other pages use. They are typed before the last page. */
const postponed: Line[] = []

/** The line as it can be typed here and now. */
async function real(machine: string, text: string): Promise<string> {
  const { api, gateway } = running.has(machine) ? await shell.addresses(machine) : { api: '', gateway: '' }
  return text
    .replace(/\bCID\b/g, known.cid)
    .replace(/potluck2-…/g, known.invite)
    .replace(/potluckkey1-…(.*--from) \S+/, `${known.key}$1 ${known.holder}`)
    .replace(/\btablet\b/, 'attic')
    .replace(/potluckhub1-…/g, known.hubInvite)
    .replace(/\/ip4\/[\d.]+\/tcp\/\d+\/p2p\/12D3KooW…/g, known.hub)
    .replace(/http:\/\/127\.0\.0\.1:5101/g, api)
    .replace(/http:\/\/127\.0\.0\.1:8101/g, gateway)
    .replace(/(?<=[ >])\/tmp\//g, `${shell.home(machine)}/tmp/`)
    .replace(/(?<= )\/mnt\//g, `${shell.home(machine)}/mnt/`)
    .replace(/--at (10m|1d|'[^']*')/, `--at '${new Date().toISOString()}'`)
}

async function start(machine: string, text: string): Promise<void> {
  running.set(machine, await shell.leaveRunning(machine, text, /is ready/))
}

/** Starts a peer whose home directory is new, and so lacks the machine's settings for tests. */
async function startBeside(machine: string, text: string): Promise<void> {
  const onFreePorts = text.replace(/(?<=\/tcp\/|127\.0\.0\.1:)\d+/g, '0')
  await shell.leaveRunning(machine, `${onFreePorts} --no-mdns --no-upnp`, /is ready/)
}

/** What has to be so before a line makes sense. */
async function prepare({ text }: Line): Promise<void> {
  if (/settle notes/.test(text)) {
    await said('desk', 'potluck folder share notes')
    // It is shared at once, and its files are looked at then.
    await until('its files are in it', async () =>
      /conflict/.test((await shell.type('desk', 'potluck ls notes')).stdout),
    )
  }
  if (/folder revert photos/.test(text)) {
    await said('desk', `mkdir -p backup/2026 && printf '${files['photos/2026/blurred.jpg']}' > backup/2026/blurred.jpg`)
    await said('desk', 'potluck folder open photos backup')
    await until('the file is held', async () => /blurred/.test(JSON.stringify(await heldInPhotos())))
  }
  if (/disk add/.test(text)) await said('desk', `mkdir -p ${await real('desk', ` ${text.split(' ')[3]}`)}`)
  if (/folder merge/.test(text))
    for (const name of text.split(' ').slice(3, 5)) await said('desk', `potluck folder create ${name}`)
  if (/share ~\/diary/.test(text) && /diary/.test(await said('desk', 'potluck folder ls')))
    await said('desk', 'potluck folder rm diary --yes')
  if (/^potluck pin restore/.test(text)) await shell.type('desk', `potluck pin rm --force ${known.cid}`)
  if (/folder recover/.test(text)) {
    known.holder = (await said('attic', 'potluck --json status')).match(/\/ip4[^"]*/)![0]
    await start('new', 'potluck start')
  }
  if (!/forget laptop/.test(text)) return
  await running.get('laptop')!()
  await until('it is missed', async () => / away|does not answer/.test(await said('desk', 'potluck members')))
}

async function heldInPhotos() {
  return JSON.parse(await said('desk', 'potluck --json folder status photos')).held ?? null
}

async function said(machine: string, text: string): Promise<string> {
  const { code, stdout, stderr } = await shell.type(machine, text)
  assert.equal(code, 0, `${text}\n${stdout}${stderr}`)
  return stdout
}

async function type(line: Line): Promise<void> {
  const machine = machineOf(line)
  await prepare(line)
  const text = await real(machine, line.text)
  if (/^potluck --home \S+ start/.test(text)) return await startBeside(machine, text)
  if (/^potluck start/.test(text)) {
    await start(machine, text)
    if (machine === 'hub') known.hub = (await said('hub', 'potluck --json status')).match(/\/ip4[^"]*/)![0]
    return
  }
  if (/until Ctrl-C/.test(line.comment) || /^curl \S*N/.test(text)) return await watch(machine, text)
  const { code, stdout, stderr } = await shell.type(machine, text)
  // A checkup that finds something has worked.
  assert.ok(code === 0 || (code === 1 && /doctor/.test(text)), `${line.text}\n${text}\n${code} ${stdout}${stderr}`)
  if (/^potluck add |--home \S+ add /.test(text)) known.cid = stdout.trim()
  if (/^potluck invite$/.test(text)) known.invite = stdout.trim()
  if (/^potluck folder key/.test(text)) known.key = stdout.trim()
  if (/folder recover/.test(text)) await running.get('new')!()
  if (/^potluck invite --hub$/.test(text)) known.hubInvite = stdout.trim()
}

/** Something happens until it is told, and then it is enough. */
async function watch(machine: string, text: string): Promise<void> {
  let isTold = false
  const watching = shell.leaveRunning(machine, text, /\S/).then((stop) => {
    isTold = true
    return stop
  })
  for (let at = 0; !isTold; at++) await said('desk', `potluck name set team/news 'the ${at}th'`)
  // Other programs than ours have no exit code then.
  assert.ok([130, null].includes(await (await watching)()))
}

/** Defines a test for each page, in a new cluster that the README's lines set up. */
export async function typePages(pages: string[]): Promise<void> {
  shell = await Shell.open()
  after(() => shell[Symbol.asyncDispose]())
  running.clear()
  postponed.length = 0
  const order = ['README.md', ...pages]
  for (const path of order) {
    const lines = linesOf(await readFile(new URL(path, root), 'utf8'))
    if (lines.length === 0) continue
    test(`${path} can be typed from its first line to its last`, { timeout: 280_000 }, async () => {
      if (path === 'README.md') {
        for (const name of ['desk', 'laptop']) await shell.machine(name, files)
        for (const name of ['attic', 'hub', 'new', 'trial']) await shell.machine(name)
        await shell.machine('server', {}, { ordinary: true })
      } else known.cid = (await said('desk', 'potluck add photos')).trim()
      if (path === pages.at(-1)) for (const line of postponed) await type(line)
      for (const line of lines) {
        if (/invite --role/.test(line.text)) postponed.push(line)
        else await type(line)
      }
      if (path !== 'README.md') return
      // A third member, for what wants three copies.
      await said('laptop', `potluck join ${known.invite}`)
      await start('laptop', 'potluck start')
    })
  }
}
