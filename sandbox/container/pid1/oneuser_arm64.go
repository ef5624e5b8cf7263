package pid1

// nativeIDCalls is empty, because this architecture has only the newer forms.
var nativeIDCalls []idCall
