// The only script on link pages, which the Content-Security-Policy allows by its hash. Every file remains reachable
// without JavaScript.

/**
 * Arrow keys and swipes go to the previous or next picture. A drag along the bottom of a player is not a swipe, so that
 * it can still seek. These steps add no history entry, so the browser's Back button returns to the gallery.
 */
const steps = `
const go = (rel) => document.querySelector('a[rel=' + rel + ']')?.click()

addEventListener('click', (event) => {
  const link = event.target.closest('a.step')
  const hasModifier = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey
  if (!link || hasModifier) return

  event.preventDefault()
  location.replace(link.href)
})

addEventListener('keydown', (event) => {
  const rel = { ArrowLeft: 'prev', ArrowRight: 'next', Escape: 'up' }[event.key]
  const hasModifier = event.altKey || event.ctrlKey || event.metaKey
  if (rel && !hasModifier && !event.target.closest('video,audio,input')) go(rel)
})

// Where the touch began. startX is NaN if it cannot become a swipe.
let startX
let startY

const isSwipe = (event, touch) => {
  const isUnzoomed = visualViewport.scale < 1.05
  const isSideways = Math.abs(touch.clientX - startX) > 2 * Math.abs(touch.clientY - startY)
  return isUnzoomed && isSideways && !event.target.closest('pre')
}

addEventListener('touchstart', (event) => {
  const touch = event.touches[0]
  const player = event.target.closest('video,audio')
  const isOnControls = player && touch.clientY > player.getBoundingClientRect().bottom - 72

  startX = event.touches.length > 1 || isOnControls ? NaN : touch.clientX
  startY = touch.clientY
}, { passive: true })

if (document.querySelector('.step')) {
  addEventListener('touchmove', (event) => {
    if (event.cancelable && isSwipe(event, event.touches[0])) event.preventDefault()
  }, { passive: false })
}

addEventListener('touchend', (event) => {
  const touch = event.changedTouches[0]
  const distance = touch.clientX - startX
  if (Math.abs(distance) > 60 && isSwipe(event, touch)) go(distance > 0 ? 'prev' : 'next')
}, { passive: true })

addEventListener('load', () => {
  for (const link of document.querySelectorAll('a[data-preload]')) new Image().src = link.pathname + '?size=large'
})`

/** Loads a PDF into its frame only if the browser has a viewer. Other browsers would download it. */
const pdf = `
const frame = document.querySelector('iframe[data-pdf]')
if (frame && navigator.pdfViewerEnabled) {
  frame.src = '?raw'
  frame.hidden = false
  frame.nextSibling.remove()
}`

/**
 * Loads the thumbnails on the screen or within 100 pixels of it, four at a time. `loading=lazy` would fetch several
 * screens ahead.
 */
const gallery = `
const groups = [...document.querySelectorAll('.pictures')]
let loading = 0

const isNear = (element, margin) => {
  const box = element.getBoundingClientRect()
  return box.bottom > -margin && box.top < innerHeight + margin
}

const loadTile = (tile) => {
  const image = new Image()
  image.alt = ''
  tile.className = 'loading'
  loading++

  const settle = (event) => {
    const isLoaded = event.type === 'load'
    tile.className = isLoaded ? 'loaded' : ''
    if (isLoaded) tile.append(image)
    loading--
    loadVisible()
  }
  image.onload = settle
  image.onerror = settle
  image.src = tile.href + '?size=small'
}

const loadVisible = () => {
  for (const margin of [0, 100]) {
    for (const group of groups) {
      if (!isNear(group, margin)) continue

      for (const tile of group.querySelectorAll('.pending')) {
        if (loading >= 4) return
        if (isNear(tile, margin)) loadTile(tile)
      }
    }
  }
}

for (const type of ['scroll', 'resize']) addEventListener(type, loadVisible, { passive: true })
loadVisible()`

/**
 * Sends the files of an upload link one by one, so that each has its own progress and result. A directory is sent as
 * soon as it is chosen or dropped.
 */
const upload = `
const form = document.querySelector('form[data-upload]')
let queue = Promise.resolve()

const addRow = (path) => {
  const row = document.createElement('li')
  document.querySelector('.sent').prepend(row)
  return (text, isWrong) => {
    row.textContent = path + ': ' + text
    row.className = isWrong ? 'wrong' : ''
  }
}

// Without a file, this makes a directory. It returns whether the link has taken it.
const send = async (path, file) => {
  const say = addRow(path)
  say('sending')

  const names = (path.toWellFormed?.() ?? path).split('/').map(encodeURIComponent)
  const request = new XMLHttpRequest()
  request.upload.onprogress = ({ loaded, total }) => say(Math.floor(100 * loaded / (total || 1)) + ' %')
  await new Promise((done) => {
    request.onloadend = done
    request.open('PUT', './' + names.join('/') + (file ? '?mtime=' + file.lastModified : '?directory'))
    request.send(file)
  })

  const isTaken = request.status === 201
  const hasReason = /^text.plain/.test(request.getResponseHeader('content-type'))
  const reason = hasReason ? request.responseText : 'the connection broke, or the file is too large or unreadable'
  say(isTaken ? 'received' : 'not sent, ' + reason, !isTaken)
  return isTaken
}

const sendDropped = async (entry, path) => {
  try {
    if (entry.isFile) return await send(path, await new Promise((...ends) => entry.file(...ends)))
    if (!await send(path)) return

    // Each call gives some of the entries, and the last one none.
    const reader = entry.createReader()
    const read = () => new Promise((...ends) => reader.readEntries(...ends))
    for (let children = await read(); children.length > 0; children = await read())
      for (const child of children) await sendDropped(child, path + '/' + child.name)
  } catch {
    addRow(path)('not sent, it cannot be read', true)
  }
}

const sendChosen = (input) => {
  for (const file of input.files) queue = queue.then(() => send(file.webkitRelativePath || file.name, file))
  input.value = ''
}

if (form) {
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    sendChosen(form.file)
  })

  form.nextSibling.hidden = false
  form.nextSibling.addEventListener('change', (event) => sendChosen(event.target))

  addEventListener('dragover', (event) => event.preventDefault())
  addEventListener('drop', (event) => {
    event.preventDefault()
    for (const item of event.dataTransfer.items) {
      const entry = item.webkitGetAsEntry()
      if (entry) queue = queue.then(() => sendDropped(entry, entry.name))
    }
  })
}`

/** Every page carries its own copy, so comments, indentation and empty lines are removed. */
const compact = [steps, pdf, gallery, upload]
  .join('\n')
  .replace(/^ *\/\/.*$/gm, '')
  .replace(/\n\s*/g, '\n')

export const script = `(()=>{${compact}})()`
