// The script on all link pages, which the Content-Security-Policy allows by its hash. Every file remains reachable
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
 * Some browsers keep a page in memory for the Back button, whatever its headers say. It is loaded again, because the
 * link may have ended. A form shows no content, and may have uploads to continue.
 */
const back = `
addEventListener('pageshow', (event) => {
  if (!event.persisted || document.querySelector('form')) return

  document.body.remove()
  location.reload()
})`

/** Every page carries its own copy, so comments, indentation and empty lines are removed. */
const compact = [steps, pdf, gallery, back]
  .join('\n')
  .replace(/^ *\/\/.*$/gm, '')
  .replace(/\n\s*/g, '\n')

export const script = `(()=>{${compact}})()`
