// Counts down the time that is left on the checkout page. A duration is right in every time zone.

const display = document.querySelector('[data-seconds-left]')
const deadlineMs = Date.now() + 1000 * Number(display?.getAttribute('data-seconds-left'))

setInterval(() => {
  const seconds = Math.max(0, Math.round((deadlineMs - Date.now()) / 1000))
  display?.replaceChildren(`${Math.floor(seconds / 60)} min ${seconds % 60} s`)
}, 1000)
