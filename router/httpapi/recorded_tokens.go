package httpapi

import (
	"fmt"
	"time"

	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/cluster/clusterconfig"
)

// checkInheritedExpiry returns an error if a new token would take an expiry from the restored backup that has passed.
func (c *call) checkInheritedExpiry(t *clusterconfig.Token) error {
	record, _ := c.Router.ClusterConfig().RecordedToken(t.Name)
	if t.ExpiresAtMS != 0 || record.ExpiresAtMS == 0 || time.Now().UnixMilli() < record.ExpiresAtMS {
		return nil
	}
	return &problems.Error{
		Code:   problems.ClusterChangeRejected,
		Detail: fmt.Sprintf("the token was not created, because the restored backup's token %s expired at %s", t.Name, api.Time(record.ExpiresAtMS)),
		Advice: `: set a new expiry with --valid-for or expires_at, or first drop all of the backup's limits with "stockade token revoke ` + t.Name + `"`,
	}
}
