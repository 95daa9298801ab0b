package input_test

// The route table registers its body types with package input when it is initialized.
import _ "stockade/router/httpapi"
