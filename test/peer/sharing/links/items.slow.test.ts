// A link belongs to one file or directory: it follows renames and saves, and never shows what takes the old name.
// Whole peers in virtual time.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Root } from '../../../../src/folders/disk/fs/root.ts'
import { LinkReachability } from '../../../../src/peer/sharing/links/reachability.ts'
import { hourMs, householdOf, minuteMs } from '../../idle/household.ts'

const gone = 'PATH_NOT_FOUND'
const bytesOf = (text) => Readable.from([Buffer.from(text)])

/** The first machine has the links. `where` says on which machine the changes are made, and whether the first one runs. */
async function started(t, { isPrivate = false, isLean = false, where = 'here' } = {}) {
  t.mock.method(LinkReachability.prototype, 'base', async () => ({ url: '', opens: 'machine' }))
  const house = await householdOf({ folders: 1, capacities: [1e9, 1e9], isPrivate })
  t.after(() => house[Symbol.dispose]())
  const [owner, other] = house
  const { files } = (where.includes('there') ? other : owner).disks[0]
  if (isLean) await house.call(owner.peer.folders.set('f0', { lean: true }))

  const user = {
    write: (path, text) => files.put(`/f0/${path}`, Buffer.from(text)),
    rename(from, to) {
      files.makeFoldersAbove(`/f0/${to}`)
      files.rename(`/f0/${from}`, `/f0/${to}`)
    },
    moveOut(path) {
      files.makeFoldersAbove(`/out/${path}`)
      files.rename(`/f0/${path}`, `/out/${path}`)
    },
    remove: (path) => files.delete(`/f0/${path}`),
    pause: (ms) => house.run(ms),
  }

  const change = async (changes) => {
    const isOff = where.includes('off')
    if (isOff) await house.call(house.cluster.stop(owner.sim))
    await changes(user)
    await house.run(20_000)
    if (isOff) await house.cluster.startAll([owner.sim])
    await house.run(isOff ? 40_000 : 0)
  }

  const link = async (ref, options, at = owner) => {
    const { url } = await house.call(at.peer.links.create(`f0/${ref}`, options))
    const stored = () => at.peer.links.find(url.split('/').at(-1))
    const read = async (below = '') => {
      const cid = await at.peer.links.shownBy(stored(), {})
      return (await Array.fromAsync(at.peer.cat(`${cid}${below}`), (piece) => Buffer.from(piece))).join('')
    }
    const upload = (name) => owner.peer.links.receive(stored(), { name, content: bytesOf(name) }, {})
    const listed = async () => (await Array.fromAsync(owner.peer.links.list())).find((info) => info.url === url)

    return {
      stored,
      read: (below) => house.call(read(below).catch(({ code }) => code)),
      upload: (name) =>
        house.call(
          upload(name).then(
            () => 'ok',
            ({ code }) => code,
          ),
        ),
      listed: () => house.call(listed()),
    }
  }

  return { house, owner, user, files, change, link }
}

/** Each story has a directory of its own, with `in/scan` and `in/more`. It ends with what the links to both show. */
const stories = {
  'a renamed file': {
    act: ({ rename, write }, at) => [rename(at('in/scan'), at('offer')), write(at('in/scan'), 'other')],
    file: ['offer', 'first'],
  },
  'a file that is renamed, edited and renamed again': {
    async act({ rename, write, pause }, at) {
      rename(at('in/scan'), at('b'))
      await pause(15_000)
      write(at('b'), 'edited')
      write(at('in/scan'), 'other')
      await pause(15_000)
      rename(at('b'), at('c'))
    },
    file: ['c', 'edited'],
  },
  'swapped files': {
    act: ({ rename }, at) => [
      rename(at('in/scan'), at('x')),
      rename(at('in/more'), at('in/scan')),
      rename(at('x'), at('in/more')),
    ],
    file: ['in/more', 'first'],
  },
  'a renamed directory': {
    act: ({ rename, write }, at) => [rename(at('in'), at('sent')), write(at('in/scan'), 'other')],
    file: ['sent/scan', 'first'],
    directory: ['sent', 'first'],
  },
  'a renamed parent': {
    act: ({ rename, write }, at) => [rename(at(), `${at()}-2`), write(at('in/scan'), 'other')],
    suffix: '-2',
    file: ['in/scan', 'first'],
    directory: ['in', 'first'],
  },
  'a save through a temporary file': {
    async act({ rename, write, pause }, at) {
      write(at('in/new'), 'saved')
      await pause(20)
      rename(at('in/new'), at('in/scan'))
    },
    file: ['in/scan', 'saved'],
  },
  'two saves in a row, through a temporary file': {
    act: ({ rename, write }, at) =>
      ['draft', 'saved'].map((text) => [write(at('in/new'), text), rename(at('in/new'), at('in/scan'))]),
    needsScans: true,
    file: ['in/scan', 'saved'],
  },
  'a save in place': {
    act: ({ write }, at) => write(at('in/scan'), 'saved'),
    file: ['in/scan', 'saved'],
  },
  'a save that deletes its backup': {
    act: ({ rename, write, remove }, at) => [
      rename(at('in/scan'), at('in/scan~')),
      write(at('in/scan'), 'saved'),
      remove(at('in/scan~')),
    ],
    needsScans: true,
    file: ['in/scan', 'saved'],
    directory: ['in', 'saved'],
  },
  'a save with an ignored backup': {
    act: ({ rename, write }, at) => [rename(at('in/scan'), at('in/scan.orig')), write(at('in/scan'), 'saved')],
    needsScans: true,
    file: ['in/scan', 'saved'],
  },
  'a file that leaves the folder, and another at once': {
    act: ({ moveOut, write }, at) => [moveOut(at('in/scan')), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
    directory: ['in', 'other'],
  },
  'a file that leaves the folder, and another through a temporary file': {
    act: ({ moveOut, write, rename }, at) => [
      write(at('in/scan.tmp'), 'other'),
      moveOut(at('in/scan')),
      rename(at('in/scan.tmp'), at('in/scan')),
    ],
    file: ['in/scan', gone],
  },
  'a file that moves to an ignored path, and another at once': {
    act: ({ rename, write }, at) => [rename(at('in/scan'), at('in/scan.key')), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
  },
  'a directory that leaves the folder, and another at once': {
    act: ({ moveOut, write }, at) => [moveOut(at('in')), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
    directory: ['in', gone],
  },
  'a parent that leaves the folder, and another at once': {
    act: ({ moveOut, write }, at) => [moveOut(at()), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
    directory: ['in', gone],
  },
  'a save that keeps a backup': {
    async act({ rename, write, pause }, at) {
      rename(at('in/scan'), at('in/scan~'))
      await pause(4_000)
      write(at('in/scan'), 'saved')
    },
    file: ['in/scan', 'saved'],
  },
  'a directory that is deleted and built again': {
    async act({ remove, write, pause }, at) {
      remove(at('in'))
      await pause(15_000)
      write(at('in/scan'), 'built')
    },
    file: ['in/scan', gone],
    directory: ['in', gone],
  },
  'a directory that is replaced, with a backup': {
    act: ({ rename, write }, at) => [
      write(at('next/scan'), 'built'),
      rename(at('in'), at('in.old')),
      rename(at('next'), at('in')),
    ],
    file: ['in/scan', 'built'],
    directory: ['in', 'built'],
  },
  'another file that is renamed over it': {
    act: ({ rename }, at) => rename(at('in/more'), at('in/scan')),
    file: ['in/scan', gone],
  },
  'a new file that is renamed over it within seconds': {
    async act({ rename, write, pause }, at) {
      write(at('in/other.pdf'), 'a stranger')
      await pause(5_000)
      rename(at('in/other.pdf'), at('in/scan'))
    },
    needsScans: true,
    file: ['in/scan', gone],
  },
  'another file that is edited, and renamed over it in two steps': {
    async act({ rename, write, pause }, at) {
      rename(at('in/more'), at('b'))
      await pause(3_000)
      write(at('b'), 'other')
      await pause(3_000)
      rename(at('b'), at('in/scan'))
    },
    file: ['in/scan', gone],
  },
  'a backup, and another file that is renamed to its name': {
    act: ({ rename }, at) => [rename(at('in/scan'), at('in/scan.bak')), rename(at('in/more'), at('in/scan'))],
    file: ['in/scan', gone],
  },
  'a backup name that is not its own, and another at once': {
    act: ({ rename, write }, at) => [rename(at('in/scan'), at('in/offer.old')), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
  },
  'an ignored backup name that is not its own, and another at once': {
    act: ({ rename, write }, at) => [rename(at('in/scan'), at('in/offer.orig')), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
  },
  'a save through a temporary file that was shared for a moment': {
    async act({ rename, write, pause }, at) {
      write(at('in/sedX1b9Qz'), 'saved briefly')
      await pause(5_000)
      rename(at('in/sedX1b9Qz'), at('in/scan'))
    },
    needsScans: true,
    file: ['in/scan', 'saved briefly'],
  },
  'a slow save through a temporary file that is named after it': {
    async act({ rename, write, pause }, at) {
      write(at('in/scan.new'), 'saved slowly')
      await pause(30_000)
      rename(at('in/scan.new'), at('in/scan'))
    },
    needsScans: true,
    file: ['in/scan', 'saved slowly'],
  },
  'a move to a hidden path': {
    act: ({ rename }, at) => rename(at('in'), at('.private')),
    file: ['in/scan', gone],
    directory: ['in', gone],
  },
  'a move to a backup name': {
    act: ({ rename }, at) => rename(at('in/scan'), at('in/scan.bak')),
    file: ['in/scan', gone],
  },
  'a move into a trash': {
    act: ({ rename, write }, at) => [rename(at('in'), at('.Trash/in')), write(at('in/scan'), 'other')],
    file: ['in/scan', gone],
    directory: ['in', gone],
  },
  'a move to an ignored path': {
    act: ({ rename }, at) => rename(at('in/scan'), at('scan.key')),
    file: ['in/scan', gone],
  },
  'a name that is used again long after a deletion': {
    async act({ remove, write, pause }, at) {
      remove(at('in'))
      await pause(2 * minuteMs)
      write(at('in/scan'), 'other')
    },
    file: ['in/scan', gone],
    directory: ['in', gone],
  },
}

const settings = [
  { where: 'here' },
  { where: 'here, while off' },
  { where: 'there' },
  { where: 'there, while off' },
  { where: 'there', isPrivate: true },
  { where: 'here', isLean: true },
]

for (const setting of settings)
  test(`links stay with their items: ${JSON.stringify(setting)}`, async (t) => {
    const { house, user, change, link } = await started(t, setting)
    const told = Object.entries(stories).filter(([, story]) => !story.needsScans || setting.where !== 'here, while off')
    const pathIn = (index) => (path) => (path ? `s${index}/${path}` : `s${index}`)

    user.write('.potluckignore', '*.key\n*.orig\n')
    for (const index of told.keys()) {
      user.write(`s${index}/in/scan`, `first ${index}`)
      user.write(`s${index}/in/more`, `more ${index}`)
    }
    await house.run(minuteMs)
    const links = []
    for (const index of told.keys())
      links.push({ file: await link(`s${index}/in/scan`), directory: await link(`s${index}/in`) })

    await change(async (user) => {
      for (const [index, [, { act }]] of told.entries()) {
        await act(user, pathIn(index))
        await user.pause(3_000)
      }
    })

    const actual = {}
    const expected = {}
    for (const [index, [name, story]] of told.entries()) {
      for (const kind of ['file', 'directory'].filter((key) => story[key])) {
        const [path, text] = story[kind]
        const { read, listed } = links[index][kind]
        const info = await listed()

        const shown = await read(kind === 'file' ? '' : '/scan')
        actual[`${name}: ${kind}`] = [info.ref, shown, info.gone === true]
        const ref = `f0/s${index}${story.suffix ?? ''}/${path}`
        expected[`${name}: ${kind}`] = [ref, text === 'first' ? `first ${index}` : text, text === gone]
      }
    }
    assert.deepEqual(actual, expected)
  })

test('an item that was found missing returns only by a restore or from the trash', async (t) => {
  const { house, owner, change, link } = await started(t)
  const paths = ['taken', 'restored', 'trashed', 'tree/file']
  await change(({ write }) => paths.map((path) => write(path, path)))
  const [taken, restored, trashed, tree] = await Array.fromAsync(['taken', 'restored', 'trashed', 'tree'], (path) =>
    link(path),
  )
  const readAll = () => Promise.all([taken.read(), restored.read(), trashed.read(), tree.read('/file')])
  const beforeMs = owner.sim.run.clock.nowMs()

  await change(({ remove, rename }) => [
    remove('taken'),
    remove('restored'),
    remove('tree'),
    rename('trashed', '.trash/x'),
  ])
  assert.deepEqual(await readAll(), [gone, gone, gone, gone])

  for (const file of ['restored', 'tree']) await house.call(owner.peer.folders.restore('f0', beforeMs, { file }))
  await change(({ write, rename }) => [write('taken', 'other'), rename('.trash/x', 'back')])
  assert.deepEqual(await readAll(), [gone, 'restored', 'trashed', 'tree/file'])

  await house.call(owner.peer.folders.purge('f0', 'taken'))
  await house.run(hourMs)
  assert.equal(await taken.read(), gone, 'without its history too')
})

test('without the history, an edited file keeps its link, and a renamed one does not pass it on', async (t) => {
  const { house, owner, change, link } = await started(t)
  await change(({ write }) => [write('edited', 'one'), write('renamed', 'two')])
  const [edited, renamed] = [await link('edited'), await link('renamed')]

  await change(({ write, rename }) => [write('edited', 'saved'), rename('renamed', 'b'), write('renamed', 'other')])
  for (const path of ['edited', 'b']) await house.call(owner.peer.folders.purge('f0', path))
  assert.deepEqual([await edited.read(), await renamed.read()], ['saved', gone])
})

test('links follow moves that no disk makes, also on a machine without the folder and once it is private', async (t) => {
  const { house, owner, link } = await started(t)
  const { folders } = house[1].peer
  const step = async (promise) => [await house.call(promise), await house.run(20_000)]
  await step(folders.put('f0', 'a/b/scan', bytesOf('first')))
  const [file, directory] = [await link('a/b/scan'), await link('a/b')]
  const readAll = () => Promise.all([file.read(), directory.read('/scan')])

  await step(owner.peer.folders.close('f0'))
  await step(folders.move('f0', 'a', 'c'))
  await step(folders.put('f0', 'a/b/scan', bytesOf('other')))
  assert.deepEqual(await readAll(), ['first', 'first'])

  await step(owner.peer.folders.open('f0', '/f0'))
  await step(owner.peer.folders.set('f0', { private: true, yes: true }))
  await step(owner.peer.folders.move('f0', 'c/b', 'd'))
  await step(owner.peer.folders.put('f0', 'd/scan', bytesOf('saved')))
  await step(owner.peer.folders.put('f0', 'c/b/scan', bytesOf('other')))
  assert.deepEqual(await readAll(), ['saved', 'saved'])
})

test('a directory that exists only through its files keeps its link when a disk renames and replaces it', async (t) => {
  const { house, owner, change, link } = await started(t)
  await house.call(owner.peer.folders.put('f0', 'put/scan', bytesOf('first')))
  await house.run(minuteMs)
  const { read, listed } = await link('put')

  await change(({ rename, write }) => [rename('put', 'sent'), write('put/scan', 'other')])
  assert.deepEqual([await read('/scan'), (await listed()).ref], ['first', 'f0/sent'])
})

for (const pauseMs of [0, 30_000])
  test(`a directory that exists only through its files does not pass its link on after ${pauseMs} ms`, async (t) => {
    const { house, owner, change, link } = await started(t)
    for (const name of ['left', 'kept']) await house.call(owner.peer.folders.put('f0', `${name}/scan`, bytesOf(name)))
    await house.run(minuteMs)
    const [left, kept] = [await link('left'), await link('kept')]

    await change(async ({ moveOut, write, pause }) => {
      moveOut('left')
      if (pauseMs > 0) await pause(pauseMs)
      for (const name of ['left', 'kept']) write(`${name}/scan`, 'new')
    })
    assert.deepEqual([await left.read('/scan'), await kept.read('/scan')], [gone, 'new'])
  })

test('a file that is seconds old, but older than the link, does not take it over', async (t) => {
  const { user, change, link } = await started(t)
  await change(({ write }) => write('scan', 'first'))
  user.write('salary', 'other')
  await user.pause(4_000)
  const { read } = await link('scan')

  await change(({ rename }) => rename('salary', 'scan'))
  assert.equal(await read(), gone)
})

for (const first of ['edit', 'rename'])
  test(`an edit that is concurrent with a rename keeps the link, with the ${first} first`, async (t) => {
    const { house, owner, files, change, link } = await started(t)
    await change(({ write }) => write('scan', 'first'))
    const { read } = await link('scan')
    const other = house[1]
    const sides = [
      [other, () => other.disks[0].files.put('/f0/scan', Buffer.from('edited'))],
      [owner, () => files.rename('/f0/scan', '/f0/offer')],
    ]

    for (const { sim } of house) await house.call(house.cluster.stop(sim))
    for (const [{ sim }, act] of first === 'edit' ? sides : sides.toReversed()) {
      await house.cluster.startAll([sim])
      await house.run(minuteMs)
      act()
      await house.run(2 * minuteMs)
      await house.call(house.cluster.stop(sim))
    }
    await house.cluster.startAll([owner.sim, other.sim])
    await house.run(2 * minuteMs)
    assert.equal(await read(), 'edited')
  })

test('a file that has taken the old name on another machine does not take the link over', async (t) => {
  const { house, change, link } = await started(t)
  await change(({ write }) => write('scan', 'first'))
  const { read } = await link('scan')

  await change(({ rename }) => rename('scan', 'offer'))
  await change(() => house[1].disks[0].files.put('/f0/scan', Buffer.from('other')))
  await change(({ rename }) => rename('scan', 'offer'))
  assert.equal(await read(), gone)
})

test('a link is revoked by the present path of its item', async (t) => {
  const { house, owner, change, link } = await started(t)
  await change(({ write }) => write('scan', 'first'))
  const { listed } = await link('scan')

  await change(({ rename }) => rename('scan', 'offer'))
  assert.equal((await house.call(owner.peer.links.remove('f0/offer'))).urls.length, 1)
  assert.equal(await listed(), undefined)
})

for (const setting of [{ where: 'here' }, { where: 'there, while off', isPrivate: true }])
  test(`uploads follow their directory: ${JSON.stringify(setting)}`, async (t) => {
    const { house, files, change, link } = await started(t, setting)
    const names = ['renamed', 'parent/unmade', 'trashed', 'deleted']
    await change(({ write }) => ['renamed', 'parent', 'trashed', 'deleted'].map((name) => write(`${name}/x`, name)))
    const links = await Array.fromAsync(names, (name) => link(name, { upload: true }))

    await change(({ rename, write, remove }) => {
      for (const [from, to] of Object.entries({ renamed: 'new', parent: 'moved', trashed: '.Trash/trashed' })) {
        rename(from, to)
        write(`${from}/mine`, from.toUpperCase())
      }
      remove('deleted')
    })
    const results = await Array.fromAsync(links, ({ upload }) => upload('sent'))
    await house.run(minuteMs)

    assert.deepEqual(results, ['ok', 'ok', 'LINK_ENDED', 'ok'])
    const arrived = [...files.nodes.keys()].filter((path) => path.endsWith('sent'))
    assert.deepEqual(arrived.sort(), ['/f0/deleted/sent', '/f0/moved/unmade/sent', '/f0/new/sent'])
    assert.deepEqual([(await links[0].listed()).ref, (await links[2].listed()).upload.closed], ['f0/new', true])
  })

test('an upload takes neither the name of an unshared file, nor that of one which was just saved', async (t) => {
  const { house, user, files, change, link } = await started(t)
  await change(({ write }) => write('in/Thumbs.db', 'mine'))
  const { upload } = await link('in', { upload: true })

  files.losesEvent = () => true
  for (const path of ['in/notes', 'in/album']) user.write(path, 'mine')
  const results = await Array.fromAsync(['Thumbs.db', 'a/DESKTOP.INI', 'notes', 'album/photo'], upload)
  await house.run(2 * hourMs)

  assert.deepEqual(results, ['NAME_INVALID', 'NAME_INVALID', 'ok', 'ok'])
  const paths = ['Thumbs.db', 'notes', 'notes (2)', 'album', 'album (2)/photo']
  assert.deepEqual(
    paths.map((path) => String(Buffer.from(files.bytesAt(`/f0/in/${path}`)))),
    ['mine', 'mine', 'notes', 'mine', 'album/photo'],
  )
})

/** One of two contents has the lower CID, so one of these files would lose an ordinary conflict with its upload. */
const contested = { a: 'b', b: 'a', album: 'mine', empty: 'mine' }
const afterContest = { ...contested, 'a (2)': 'a', 'b (2)': 'b', 'album (2)/photo': 'album/photo' }

async function uploadContested({ house, owner }, { upload, stored }) {
  for (const name of ['a', 'b', 'album/photo']) assert.equal(await upload(name), 'ok')
  await house.call(owner.peer.links.receive(stored(), { name: 'empty' }, {}))
}

async function assertUploadsLost(house, members = house) {
  for (const { peer, disks } of members) {
    const { files } = disks[0]
    const textAt = (path) => String(Buffer.from(files.bytesAt(`/f0/in/${path}`) ?? []))
    assert.deepEqual(Object.fromEntries(Object.keys(afterContest).map((path) => [path, textAt(path)])), afterContest)
    assert.ok(files.nodeAt('/f0/in/empty (2)'))
    assert.deepEqual((await house.call(Array.fromAsync(peer.folders.status('f0'))))[0].conflicts, [])
  }
}

for (const isPrivate of [false, true])
  test(`an upload loses its name to what an absent member has saved (private: ${isPrivate})`, async (t) => {
    const peers = await started(t, { isPrivate, where: 'there' })
    const { house, user, change, link } = peers
    const [, laptop] = house
    await change(({ write }) => write('in/other', 'other'))
    const inbox = await link('in', { upload: true })

    await house.call(house.cluster.stop(laptop.sim))
    for (const [name, text] of Object.entries(contested)) user.write(`in/${name}`, text)
    await uploadContested(peers, inbox)
    await house.run(minuteMs)
    const toUploads = [await link('in/a'), await link('in/b')]

    await house.cluster.startAll([laptop.sim])
    await house.run(5 * minuteMs)

    await assertUploadsLost(house)
    assert.deepEqual(await Array.fromAsync(toUploads, ({ read }) => read()), ['a', 'b'])
  })

test('an upload loses its name to what this machine saves in the same instant', async (t) => {
  const peers = await started(t)
  const { house, owner, user, files, change, link } = peers
  await change(({ write }) => write('in/other', 'other'))
  const inbox = await link('in', { upload: true })

  await house.call(house.cluster.stop(house[1].sim))

  // The uploads do not see these files, as if they were saved right after the check.
  files.losesEvent = () => true
  for (const [name, text] of Object.entries(contested)) user.write(`in/${name}`, text)
  const check = t.mock.method(Root.prototype, 'has', async () => false)
  await uploadContested(peers, inbox)
  check.mock.restore()
  await house.run(2 * hourMs)

  await assertUploadsLost(house, [owner])
})

test('an upload loses its name to a member that has shared and linked its file while apart', async (t) => {
  const peers = await started(t, { where: 'there' })
  const { house, owner, user, change, link } = peers
  const [, laptop] = house
  await change(({ write }) => write('in/other', 'other'))
  const inbox = await link('in', { upload: true })

  await house.call(house.cluster.stop(laptop.sim))
  await uploadContested(peers, inbox)
  await house.call(house.cluster.stop(owner.sim))

  await house.cluster.startAll([laptop.sim])
  for (const [name, text] of Object.entries(contested)) user.write(`in/${name}`, text)
  await house.run(minuteMs)
  const toOwn = [await link('in/a', {}, laptop), await link('in/b', {}, laptop)]

  await house.cluster.startAll([owner.sim])
  await house.run(5 * minuteMs)

  await assertUploadsLost(house)
  assert.deepEqual(await Array.fromAsync(toOwn, ({ read }) => read()), ['b', 'a'])
})

const firstSeed = Number(process.env.POTLUCK_TEST_SEED ?? 1)

for (const seed of [firstSeed, firstSeed + 1, firstSeed + 2])
  test(`after random renames, edits and new files, each link shows its own file (seed ${seed})`, async (t) => {
    const { house, files, user, link } = await started(t, { where: seed % 2 === 0 ? 'here' : 'there' })
    const steps = await fc.sample(fc.noBias(fc.array(fc.nat(), { minLength: 4, maxLength: 4 })), { seed, numRuns: 60 })
    const directories = ['p', 'q', 'r']
    const paths = directories.flatMap((directory) => ['a', 'b', 'c'].map((name) => `${directory}/${name}`))
    const exists = (path) => files.nodeAt(`/f0/${path}`) !== undefined
    const textAt = (path) => (exists(path) ? String(Buffer.from(files.bytesAt(`/f0/${path}`))) : '')
    const pick = (items, number) => items[number % items.length]

    // A file's text begins with the path that it had first.
    const linked = ['p/a', 'p/b', 'q/a']
    for (const path of linked) user.write(path, `${path} 0`)
    await house.run(minuteMs)
    const links = await Array.fromAsync(linked, (path) => link(path))

    for (const [index, [action, first, second, pause]] of steps.entries()) {
      const candidates = action % 4 === 0 ? directories : paths
      const taken = pick(candidates.filter(exists), first)
      const free = pick(
        candidates.filter((path) => !exists(path)),
        second,
      )

      if (action % 4 < 2 && free) user.rename(taken, free)
      if (action % 4 === 2) user.write(taken, `${textAt(taken).split(' ')[0]} edit ${index}`)
      if (action % 4 === 3 && free && paths.filter(exists).length < 5) user.write(free, `other${index} 0`)
      await house.run(pick([0, 0, 300, 2_000, 15_000], pause))
      if (index % 15 !== 14) continue

      await house.run(30_000)
      for (const [at, { read, listed }] of links.entries()) {
        const path = paths.find((candidate) => textAt(candidate).startsWith(linked[at]))
        assert.deepEqual([(await listed()).ref, await read()], [`f0/${path}`, textAt(path)], `step ${index}`)
      }
    }
  })
