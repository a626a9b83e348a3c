// The activity log, newest first and grouped by day. The peer provides the sentences, so that they match
// `potluck activity`. Entries about a folder link to it.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { groupBy } from '../group-by.js'
import { useCan, useLive, useNow } from '../live.js'
import { Icon } from '../parts/icon.js'
import { useNewest } from '../parts/newest.js'
import { sayWrong } from '../parts/notice.js'
import { askList } from '../peer.js'
import { to } from '../place.js'
import { dayText, timeText } from '../words.js'

const icons = { folder: 'folder', content: 'file', machine: 'machine' }
const initialCount = 60
const countMax = 1_000

export function Activity() {
  const now = useNow()
  const latestChangeTimes = useLive(({ folders }) => folders?.map(({ changes }) => changes[0]?.at).join())
  const [count, setCount] = useState(initialCount)
  // `receiver()` returns a setter that ignores its answer if a later request's answer has arrived first.
  const [entries, receiver] = useNewest()

  useEffect(() => {
    askList('activity', { most: count }).then(receiver(), sayWrong)
  }, [now, latestChangeTimes, count])

  if (!entries) return html`<p class="quiet" role="status">Loading the activity …</p>`

  const days = groupBy(entries, ({ at }) => dayText(at, now))
  const mayHaveMore = entries.length >= count && count < countMax

  return html`
    <header class="title"><h1>Activity</h1></header>
    ${entries.length === 0 && html`<${Nothing} />`}
    ${Array.from(
      days,
      ([day, happenings]) => html`
        <section key=${day}>
          <h2 class="above">${day}</h2>
          <ol class="card rows list">
            ${happenings.map((happening) => html`<li key=${happening.at + happening.text}><${Happening} ...${happening} /></li>`)}
          </ol>
        </section>`,
    )}
    ${mayHaveMore && html`<p class="more"><button onClick=${() => setCount(countMax)}>Show more</button></p>`}
  `
}

const Nothing = () => html`
  <div class="empty">
    <${Icon} name="activity" size=${36} />
    <h2>Nothing has happened yet</h2>
    ${useCan()('members') && html`<p>Changes in your folders, and machines that come and go, will appear here.</p>`}
  </div>
`

function Happening({ at, about, text, folder }) {
  const content = html`
    <${Icon} name=${icons[about]} size=${22} />
    <span class="name plainly">${text}</span>
    <time class="quiet" datetime=${at}>${timeText(at)}</time>
  `
  const hasFolders = useCan()('folder/ls')
  return folder && hasFolders ? html`<a href=${to('folders', folder)}>${content}</a>` : html`<div>${content}</div>`
}
