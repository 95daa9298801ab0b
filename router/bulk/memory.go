package bulk

import (
	"stockade/router"
	"stockade/router/api"
)

// The memory of a bulk change depends on its selection rather than on the size of its request. A request claims that
// memory before it changes any SKU.
const (
	// memoryPerSKU covers the step and the task of a SKU, its stored rejection, and its part of the audit log entry.
	memoryPerSKU = 1 << 10
	// memoryPerRulesByte covers the old and the new values of one SKU, in its step and in the audit log entry.
	memoryPerRulesByte = 6
	// memoryPerListedRejection covers one element of api.BulkResult.Rejected, and its part of the response.
	memoryPerListedRejection = 1 << 10
	// memoryPerComponent covers one component of a bundle, without its name.
	memoryPerComponent = 128
)

// Memory adds up the memory that one request needs for a change or an undo.
type Memory struct {
	// Claim is called with the total each time that it grows. Its error rejects the request.
	Claim      func(totalBytes int64) error
	totalBytes int64
}

func (m *Memory) add(bytes int) error {
	m.totalBytes += int64(bytes)
	return m.Claim(m.totalBytes)
}

// AddSKUs claims the memory for selected SKUs.
func (m *Memory) AddSKUs(skus []string) error {
	bytes := 0
	for _, sku := range skus {
		bytes += memoryPerSKU + len(sku)
	}
	return m.add(bytes)
}

// AddRules claims the memory for changing the policies of the given number of SKUs.
func (m *Memory) AddRules(rules api.MergePatch, skuCount int) error {
	return m.add(skuCount * memoryPerRulesByte * len(rules))
}

// AddListedRejections claims the memory for listing the rejections of the given number of SKUs.
func (m *Memory) AddListedRejections(skuCount int) error {
	return m.add(min(skuCount, maxListedRejections) * memoryPerListedRejection)
}

// addEntry claims the memory for a stored entry. Each policy value is also copied to the audit log entry.
func (m *Memory) addEntry(e *jobEntry) error {
	bytes := 0
	for i := range e.Steps {
		bytes += 2 * (len(e.Steps[i].Before) + len(e.Steps[i].After))
	}
	if err := m.add(bytes); err != nil {
		return err
	}
	return m.AddSKUs(e.SKUs)
}

// addBundles claims the memory for the bundles that contain the selected SKUs, of which each round reads another copy.
func (m *Memory) addBundles(bundles router.Bundles) error {
	bytes := 0
	for bundle, components := range bundles {
		for _, component := range components {
			bytes += 2 * (memoryPerComponent + len(bundle) + len(component.SKU))
		}
	}
	return m.add(bytes)
}
