package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// smallShop is one of the shops of a street. It does one thing after the other, so that its books say what each answer must be.
type smallShop struct {
	*street
	books
	name   string
	rand   *rand.Rand
	day    int // from 0 on
	notes  []*note
	diary  []string       // its last requests, with their answers
	did    map[string]int // how often each kind of request got which answer
	keys   int            // that were made
	failed bool           // its books and the API differ: it does nothing any more
}

// message is a request. Some can also be an item of a batch.
type message struct {
	method string // "": POST
	ops    bool   // to the port of administrators
	path   string
	key    string
	match  int64 // the revision that is meant; 0: any
	body   map[string]any
	batch  string         // its path, such as /v1/actions/batch; "": there is none
	item   map[string]any // what an item has beside the body
}

// reply is an answer that stands.
type reply struct {
	status int
	again  bool // the request was done before
	api.Reservation
	code string // of a refusal
	all  []byte
}

// note is something that the shop tells, and may tell again for as long as it likes.
type note struct {
	message func() message
	order   *order        // that it is about, if there is one
	judge   func() string // writes it into the books, unless those refuse: then it is the code for that
	wish    bool          // its refusal stays for the retention
	brief   bool          // its key is known for the retention only
	day     int
	said    string // the refusal that stays
	refused int    // on which day
	done    bool
}

// tell sends a note, for the first time or again.
func (s *smallShop) tell(n *note) {
	m := n.message()
	got := s.ask(m)
	o := n.order
	switch {
	case s.failed:
	case n.brief && n.day < s.day:
		if got.code == "" && !got.again {
			s.fail("%s was done once more after the retention", m.path)
		}
	case n.done && !got.again:
		s.fail("%s was told before, and is not known: %d %s", m.path, got.status, got.code)
	case n.done, n.said != "" && (n.refused == s.day || got.code == n.said): // after the retention it may be known or not
		s.want(got, n.said)
	case o != nil && s.mayForget(o) && (got.code == codeOf[""] || got.code == "lines-exceed-reservation"): // of nothing
		o.status = ""
	case s.unseen(got.code):
		n.keep(got.code, s.day)
	default:
		code := n.judge()
		s.want(got, code)
		n.done = code == "" && m.key != ""
		n.keep(code, s.day)
	}
}

// keep notes a refusal that stays, which none for what an order is by then does.
func (n *note) keep(code string, day int) {
	if n.wish && code != "precondition-failed" && !slices.Contains(slices.Collect(maps.Values(codeOf)), code) {
		n.said, n.refused = code, day
	}
}

// want compares the code of an answer with that of the books.
func (s *smallShop) want(got reply, code string) {
	if got.code != code {
		s.fail("the answer is %d %q, and by the books it is %q", got.status, got.code, code)
	}
}

// unseen reports whether a refusal may be one by what other shards had 50 ms ago, or because what they have can't be known.
func (s *smallShop) unseen(code string) bool {
	return s.selling > 1 && slices.Contains([]string{"insufficient-stock", "below-reserved", "reservation-expired", "buyer-counted-elsewhere"}, code)
}

// mayForget reports whether an order was never sold, and ended before the last night.
func (s *smallShop) mayForget(o *order) bool {
	return !o.sold() && o.status != api.StatusReserved && o.day < s.day
}

// ask sends a message to some node until there is an answer, and sometimes to two nodes at once.
func (s *smallShop) ask(m message) reply {
	first := s.rand.IntN(len(s.nodes))
	batches := [2]bool{s.rand.IntN(4) == 0, s.rand.IntN(4) == 0}
	var got, other reply
	var both sync.WaitGroup
	twice := s.rand.IntN(4) == 0
	if twice {
		both.Go(func() { other = s.insist(m, first+1, batches[1]) })
	}
	got = s.insist(m, first, batches[0])
	both.Wait()
	s.acts.Add(1)
	s.did[m.kind()+map[bool]string{true: ", again"}[got.again]+" "+got.code]++
	said, _, _ := strings.Cut(string(got.all), `,"buckets"`)
	s.remember("%s%s %s %q if %d %v: %d %v %s", map[bool]string{true: "twice "}[twice], m.method, m.path, m.key, m.match, m.body, got.status, got.again, strings.TrimSpace(said))
	switch {
	case !twice || got.code == other.code:
	case s.unseen(got.code): // and it is granted at the other node, which knew more
		got = other
	case !s.unseen(other.code):
		s.fail("two requests at once got %q and %q", got.code, other.code)
	}
	return got
}

// insist repeats a request until there is an answer that stands.
func (s *smallShop) insist(m message, first int, batch bool) (got reply) {
	if batch = batch && m.batch != ""; batch {
		m = m.asItem()
	}
	err := await.Poll(clitest.Timeout, func() error {
		first++
		a, err := m.send(s.nodes[first%len(s.nodes)])
		if err == nil {
			got, err = replyOf(a, batch, !m.ops)
		}
		if err == nil && (got.status >= http.StatusInternalServerError || got.status == http.StatusTooManyRequests) {
			err = fmt.Errorf("%d %s", got.status, got.all)
		}
		return err
	})
	if err != nil {
		got.code = "no answer: " + err.Error()
	}
	return got
}

// kind is what a message asks for, such as "reservations ship" or "PATCH skus".
func (m message) kind() string {
	path := strings.Split(m.path, "/")
	return strings.Join(append([]string{m.method, path[2]}, path[min(len(path), 4):]...), " ")
}

// asItem is the same message as the only item of a batch.
func (m message) asItem() message {
	item := maps.Clone(m.body)
	maps.Copy(item, m.item)
	if m.key != "" {
		item["idempotency_key"] = m.key
	}
	if m.match != 0 {
		item["revision"] = m.match
	}
	list := strings.Split(m.batch, "/")[2]
	return message{ops: m.ops, path: m.batch, body: map[string]any{list: []any{item}}}
}

// send sends a message once.
func (m message) send(to *process) (apitest.Response, error) {
	var body io.Reader
	if m.body != nil {
		text, err := json.Marshal(m.body)
		if err != nil {
			return apitest.Response{}, err
		}
		body = bytes.NewReader(text)
	}
	at := to.HTTP
	if m.ops {
		at = to.Ops
	}
	r, err := http.NewRequest(cmp.Or(m.method, http.MethodPost), "http://"+at+m.path, body)
	if err != nil {
		return apitest.Response{}, err
	}
	r.Header.Set("Content-Type", "application/json")
	if m.key != "" {
		r.Header.Set("Idempotency-Key", m.key)
	}
	if m.match != 0 {
		r.Header.Set("If-Match", fmt.Sprintf(`"%d"`, m.match))
	}
	return apitest.Send(apitest.Client, r)
}

// replyOf reads an answer, or that for the only item of a batch. It may be about a reservation.
func replyOf(a apitest.Response, batch, about bool) (got reply, err error) {
	got = reply{status: a.Status, again: a.Header.Get("Idempotent-Replayed") == "true", all: a.Body}
	if batch && a.Status == http.StatusOK {
		var items struct {
			Results []struct {
				Status               int
				Replayed             bool
				Reservation, Problem json.RawMessage
			}
		}
		if err := json.Unmarshal(a.Body, &items); err != nil || len(items.Results) != 1 {
			return got, fmt.Errorf("%w: %s", errors.Join(err, errors.New("not the answer to one item")), a.Body)
		}
		r := items.Results[0]
		got.status, got.again, got.all = r.Status, r.Replayed, slices.Concat(r.Reservation, r.Problem)
	}
	if got.status >= http.StatusBadRequest {
		var p api.Problem
		err = json.Unmarshal(got.all, &p)
		got.code = p.Code
		return got, err
	}
	if !about {
		return got, nil
	}
	return got, json.Unmarshal(got.all, &got.Reservation)
}

// read gets a document.
func (s *smallShop) read(path string, ops bool, into any) {
	got := s.insist(message{method: http.MethodGet, ops: ops, path: path}, s.rand.IntN(len(s.nodes)), false)
	if err := json.Unmarshal(got.all, into); err != nil || got.code != "" {
		s.fail("%s: %d %s, %v", path, got.status, got.all, err)
	}
}

// remember writes into the diary.
func (s *smallShop) remember(format string, args ...any) {
	const most = 25
	s.diary = append(s.diary, fmt.Sprintf(format, args...))
	s.diary = s.diary[max(0, len(s.diary)-most):]
}

// fail tells what is wrong, with what led to it. Whatever follows would only follow from that.
func (s *smallShop) fail(format string, args ...any) {
	if !s.failed {
		s.failed = true
		s.t.Errorf("shop %s on day %d: %s\n%s", s.name, s.day+1, fmt.Sprintf(format, args...), strings.Join(s.diary, "\n"))
	}
}

// now is the time on the clocks of the nodes.
func (s *smallShop) now() time.Time { return time.Now().Add(s.ahead) }
